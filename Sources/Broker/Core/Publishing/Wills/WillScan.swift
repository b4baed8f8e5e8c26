import Base
import Policy

/// Responds to `WillSearch` queries with passes over a worker's connections.
///
/// An index would cost every connection memory, and is needed only if a client stays away after a
/// shutdown. One pass serves all queries that arrived before it began, and takes several turns.
/// Owned by one worker. Each query stands for an entry of some worker's `WillSearches`.
struct WillScan {
    private static var cellsPerTurn: Int { 2_048 }
    /// Keeps a steady flow of queries from occupying the loop.
    private static var pause: Duration { .milliseconds(200) }
    /// The ages of a connection and of a will are both measured in whole seconds.
    private static var marginSeconds: UInt64 { 1 }

    private var waiting: [WillSearch.Query] = []
    private var current: [WillSearch.Query] = []
    private var hashes: Set<UInt64> = []
    /// The number of connections with each wanted will, one of them, and its age in seconds.
    private var found: [WillIdentity: (count: Int, session: SessionRef, age: UInt64)] = [:]
    private var cell = 0
    private var resumesAt = Instant.zero

    var count: Int { waiting.count + current.count }
    var nextDeadline: Instant { count == 0 ? .distantFuture : resumesAt }

    mutating func add(_ query: WillSearch.Query) { waiting.append(query) }

    /// Returns the results when a pass ends.
    mutating func advance(_ services: WorkerServices) -> [(WillSearch.Query, WillMatch)] {
        guard nextDeadline <= services.now else { return [] }
        if current.isEmpty {
            swap(&current, &waiting)
            hashes = Set(current.map(\.will.hash))
        }
        let end = min(cell + Self.cellsPerTurn, services.sessions.cellCount)
        while cell < end {
            if let session = services.sessions.session(at: cell) { examine(session, services) }
            cell += 1
        }
        guard cell >= services.sessions.cellCount else { return [] }
        let results = exchange(&current, with: []).map { ($0, match(of: $0, services)) }
        hashes = []
        found = [:]
        cell = 0
        resumesAt = services.now + Self.pause
        return results
    }

    private mutating func examine(_ session: SessionHandle, _ services: WorkerServices) {
        guard session.pointee.phase == .live, let hash = services.sessions.wills.hash(of: session),
            hashes.contains(hash), services.sessions.wills[session]?.pointee.isSuccessor == false
        else { return }
        let will = WillIdentity(
            tenant: services.tenants.name(of: session.pointee.tenant),
            user: session.pointee.principal, hash: hash)
        let seconds = services.wallTime.milliseconds / 1_000
        let age = seconds - min(seconds, UInt64(session.pointee.connectedAtSeconds))
        let count = found[will]?.count ?? 0
        found[will] = (count + 1, session.ref, age)
    }

    private mutating func match(of query: WillSearch.Query, _ services: WorkerServices) -> WillMatch
    {
        guard let (count, ref, age) = found[query.will] else { return .nobody }
        guard count == 1, age <= UInt64(query.age) + Self.marginSeconds else { return .shared }
        found[query.will] = nil
        services.withSession(ref) { services.sessions.wills[$0]?.pointee.isSuccessor = true }
        return .successor
    }
}
