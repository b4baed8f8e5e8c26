import Base
import NodeAPI
import Policy

/// Finds the connections with the most traffic.
extension RankingPage {
    init(
        _ query: RankingQuery, of worker: WorkerIndex, _ sessions: borrowing LocalSessionTable,
        _ tenants: borrowing TenantRegistry
    ) {
        self.init(worker: worker)
        var slot: TenantSlot?
        if let tenant = query.tenant {
            slot = tenants.slot(of: tenant)
            if slot == nil { return }
        }
        let end = min(Int(query.cell) + NodeRequestLimits.scanMax, sessions.cellCount)
        if end < sessions.cellCount { nextCell = UInt32(end) }
        var found: [(count: UInt64, session: SessionHandle)] = []
        for cell in min(Int(query.cell), end)..<end {
            guard let session = sessions.session(at: cell), session.pointee.phase == .live,
                slot == nil || slot == session.pointee.tenant
            else { continue }
            let count = session.pointee.traffic[query.counter]
            if count >= query.minimum { found.append((count, session)) }
        }
        for (_, session) in found.sorted(by: { $0.count > $1.count }).prefix(query.limit) {
            var client = Client()
            client.tenant = tenants[session.pointee.tenant].pointee.name.text
            client.clientID = String(shortening: session.pointee.names.clientID)
            client.user = String(shortening: session.pointee.names.principal)
            client.connectedAt = UInt64(session.pointee.connectedAtSeconds) * 1_000
            client.traffic = session.pointee.traffic
            clients.append(client)
        }
    }
}
