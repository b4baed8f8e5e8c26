import Base
import NodeAPI
import Policy

/// The closed connections of the heaviest recent client IDs on one worker, so that `clients top`
/// sees a device that reconnects. Owned by the worker, and bounded by its `HeaviestTable`.
struct RecentClients {
    /// A client that has closed no connection for this long is forgotten.
    private static var keptTime: Duration { .seconds(300) }
    /// A rate is an average over about this many seconds.
    private static var rateSeconds: Double { 5 }
    /// A message and a connection weigh as much as this many bytes, for about the same work.
    private static var messageWeight: UInt64 { 1_000 }
    private static var connectionWeight: UInt64 { 10_000 }

    fileprivate struct Entry {
        let tenant: TenantSlot
        /// The user follows the client ID.
        let names: [UInt8]
        let clientIDCount: Int
        var connectedAtSeconds: UInt32 = 0
        var closedAt: Instant
        var traffic = Traffic()
        var connects: UInt64 = 0
        /// The rate of each counter, and of connects, when the last connection closed.
        var rates = SIMD4<Double>()
        var connectRate = 0.0
    }

    private var table = HeaviestTable<Entry>()

    mutating func recordClose(of session: SessionHandle, at now: Instant, _ wallTime: WallTime) {
        let traffic = session.pointee.traffic
        let weight =
            traffic.bytesIn &+ traffic.bytesOut &+ Self.connectionWeight
            &+ (traffic.messagesIn &+ traffic.messagesOut) &* Self.messageWeight
        let began = session.pointee.connectedAtSeconds
        // The start is known only to the second.
        let lifetime = max(Double(wallTime.milliseconds / 1_000) - Double(began) - 1, 0)
        table.add(weight, to: session.pointee.publisherHash) {
            Entry(session, at: now)
        } _: { entry in
            if entry.closedAt + Self.keptTime < now { entry = Entry(session, at: now) }
            let seconds =
                Self.rateSeconds + max(Self.seconds(from: entry.closedAt, to: now), lifetime)
            let counts = SIMD4(
                traffic.messagesIn, traffic.messagesOut, traffic.bytesIn, traffic.bytesOut)
            entry.rates = (entry.rates * Self.rateSeconds + SIMD4<Double>(counts)) / seconds
            entry.connectRate = (entry.connectRate * Self.rateSeconds + 1) / seconds
            entry.traffic.add(traffic)
            entry.connects += 1
            (entry.connectedAtSeconds, entry.closedAt) = (began, now)
        }
    }

    mutating func forget(_ tenant: TenantSlot) { table.removeAll { $0.tenant == tenant } }

    private static func seconds(from start: Instant, to end: Instant) -> Double {
        Double(end.nanoseconds(since: start)) / 1e9
    }

    /// Those of one tenant, or with nil of all.
    mutating func clients(
        of tenant: TenantName?, at now: Instant, _ tenants: borrowing TenantRegistry
    )
        -> [RecentClient]
    {
        table.removeAll { $0.closedAt + Self.keptTime < now }
        var found: [RecentClient] = []
        for entry in table.values {
            let name = tenants[entry.tenant].pointee.name
            guard tenant ?? name == name else { continue }
            var client = RecentClient()
            client.client.tenant = name.text
            client.client.clientID = String(shortening: entry.names[..<entry.clientIDCount])
            client.client.user = String(shortening: entry.names[entry.clientIDCount...])
            client.client.connectedAt = UInt64(entry.connectedAtSeconds) * 1_000
            client.client.traffic = entry.traffic
            client.connects = entry.connects
            // A client that has paused for longer than it usually does may have stopped.
            let pause = Self.seconds(from: entry.closedAt, to: now)
            let periods = max(pause * entry.connectRate, 1)
            let scale = 1_000 / (periods * periods)
            client.rates = Traffic().map { counter, _ in
                UInt64(entry.rates[Int(counter.rawValue)] * scale)
            }
            client.connectRate = UInt64(entry.connectRate * scale)
            found.append(client)
        }
        return found
    }
}

extension RecentClients.Entry {
    /// One byte beyond the limit makes `String(shortening:)` mark the name as cut.
    fileprivate init(_ session: SessionHandle, at now: Instant) {
        let clientID = session.pointee.names.clientID.prefix(DiagnosticLimits.nameBytes + 1)
        let user = session.pointee.names.principal.prefix(DiagnosticLimits.nameBytes + 1)
        var names = [UInt8]()
        names.reserveCapacity(clientID.count + user.count)
        names += clientID
        names += user
        self.init(
            tenant: session.pointee.tenant, names: names, clientIDCount: clientID.count,
            closedAt: now)
    }
}
