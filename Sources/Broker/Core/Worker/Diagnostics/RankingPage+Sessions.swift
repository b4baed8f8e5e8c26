import Base
import NodeAPI
import Policy

/// Finds the connections with the most traffic.
extension RankingPage {
    /// Ranks by the totals.
    init(
        _ query: RankingQuery, of worker: WorkerIndex, _ part: SessionTablePart,
        _ tenants: borrowing TenantRegistry
    ) {
        self.init(worker: worker)
        nextCell = part.nextCell
        let found = part.sessions.map { (count: $0.pointee.traffic[query.counter], session: $0) }
            .filter { $0.count >= query.minimum }
        for (_, session) in found.sorted(by: { $0.count > $1.count }).prefix(query.limit) {
            clients.append(Client(session, tenants))
        }
    }

    /// Ranks by the rise since `baseline`, and then by the totals. The rates are those of the
    /// page's clients, in thousandths per second.
    static func ranking(
        _ query: RankingQuery, since baseline: TrafficBaseline, now: Instant,
        _ part: SessionTablePart, _ tenants: borrowing TenantRegistry
    ) -> (page: RankingPage, rates: [UInt64]) {
        let milliseconds = max(now.nanoseconds(since: baseline.takenAt) / 1_000_000, 1)
        var found: [(rate: UInt64, count: UInt64, session: SessionHandle)] = []
        for session in part.sessions {
            let count = session.pointee.traffic[query.counter]
            let rise = baseline.rise(
                to: count, cell: Int(session.index), generation: session.pointee.generation)
            let rate = UInt64(UInt32(clamping: rise)) * 1_000_000 / milliseconds
            found.append((rate, count, session))
        }
        let best = found.sorted { ($0.rate, $0.count) > ($1.rate, $1.count) }.prefix(query.limit)
        var page = RankingPage(worker: baseline.worker)
        for entry in best { page.clients.append(Client(entry.session, tenants)) }
        return (page, best.map { $0.rate })
    }
}

extension RankingPage.Client {
    fileprivate init(_ session: SessionHandle, _ tenants: borrowing TenantRegistry) {
        self.init()
        tenant = tenants[session.pointee.tenant].pointee.name.text
        clientID = String(shortening: session.pointee.names.clientID)
        user = String(shortening: session.pointee.names.principal)
        connectedAt = UInt64(session.pointee.connectedAtSeconds) * 1_000
        traffic = session.pointee.traffic
    }
}

extension TrafficBaseline {
    init(_ query: RankingQuery, of worker: WorkerIndex, now: Instant, _ part: SessionTablePart) {
        self.init(worker: worker, cell: query.cell, takenAt: now)
        nextCell = part.nextCell
        for session in part.sessions {
            add(
                session.pointee.traffic[query.counter], cell: Int(session.index),
                generation: session.pointee.generation)
        }
    }
}
