import Base
import EventLoops

/// Counts the connections of one HTTP listener, and chooses those that must give way. Confined to
/// the listener's loop.
///
/// ```
///   accepted ──> new ───first head──> busy <──> idle
///                                      ↓↑        ↑
///                                     parked ────┘
/// ```
/// Above `AdminOptions.connectionsMax`, a connection replaces an idle one, so that a health
/// check never waits for other clients to leave. The listener stops accepting at
/// `AdminLimits.connectionsExcessMax` more. A connection that is sending a response is idle,
/// because a client without a key could refuse to read.
///
/// New and parked connections count towards neither limit. A connection is parked while it has an
/// entry in the `RequestTable`. That table also bounds the new ones, which clients open by the
/// hundred before they write to any. Further ones begin as idle, and the oldest become idle when
/// MQTT clients or the table's entries need their descriptors. A connection in the `SlotQueue`
/// counts as new, so that one tenant's queue cannot keep the listener from accepting.
final class OpenConnections {
    private struct Entry {
        /// The address of the socket's peer; nil for a Unix socket.
        let peer: IPAddress?
        /// The value of `useCount` at the connection's last use. Nil while it is busy.
        var lastUse: UInt64?
        /// The memory that the connection is charged with while it is new.
        var lentBytes = 0
    }

    private struct Parked {
        let peer: IPAddress?
        let request: WaitingRequest
        var isInputEnded = false
    }

    private static let logInterval = Duration.seconds(10)

    private let options: AdminOptions
    private let admin: AdminState
    /// The idle and the busy connections.
    private var entries: [ConnectionID: Entry] = [:]
    private var new: [ConnectionID: Entry] = [:]
    private var parked: [ConnectionID: Parked] = [:]
    /// The parked connections whose input has ended, oldest first.
    private var halfClosed: [RequestTable.Owner: [ConnectionID]] = [:]
    /// Orders the uses of connections. Those above `lastUseOfPastTurns` are in this turn.
    private var useCount: UInt64 = 0
    private var lastUseOfPastTurns: UInt64 = 0
    /// True if a connection has begun to count in this turn.
    private var hasArrivals = false
    private var nextLogTime = Instant.zero

    init(_ options: AdminOptions, state: AdminState) {
        self.options = options
        admin = state
    }

    /// Whether the listener may accept.
    var hasRoom: Bool { entries.count < options.connectionsMax + AdminLimits.connectionsExcessMax }

    var hasNew: Bool { !new.isEmpty }

    /// The memory that a new connection is charged with.
    private var newConnectionBytes: Int {
        options.tls == nil ? AdminLimits.newConnectionBytes : AdminLimits.newTLSConnectionBytes
    }

    private func use() -> UInt64 {
        useCount += 1
        return useCount
    }

    func add(_ id: ConnectionID, peer: IPAddress?) {
        entries[id] = Entry(peer: peer)
        _ = lend(to: id, holding: 0)
        hasArrivals = true
    }

    /// Lets a connection count as new, with `byteCount` bytes of input besides the usual charge.
    /// Returns false if there is no room for that. The connection is then idle.
    func lend(to id: ConnectionID, holding byteCount: Int) -> Bool {
        markIdle(id)
        let bytes = newConnectionBytes + byteCount
        guard entries[id] != nil, admin.requests.addNewConnection(bytes: bytes) else {
            return false
        }
        new[id] = entries.removeValue(forKey: id)
        new[id]?.lentBytes = bytes
        return true
    }

    /// Forgets a connection whose descriptor is closed.
    func remove(_ id: ConnectionID) {
        parked[id]?.request.hangUp()
        _ = take(id)
    }

    private func take(_ id: ConnectionID) -> Entry? {
        entries.removeValue(forKey: id) ?? takeNew(id) ?? takeParked(id)
    }

    private func takeNew(_ id: ConnectionID) -> Entry? {
        guard let entry = new.removeValue(forKey: id) else { return nil }
        admin.requests.removeNewConnection(bytes: entry.lentBytes)
        return entry
    }

    /// Lets a new connection count as idle.
    func makeIdleIfNew(_ id: ConnectionID) {
        guard let entry = takeNew(id) else { return }
        entries[id] = entry
        hasArrivals = true
    }

    /// Lets a new or parked connection count as idle. Call it before each request.
    func beginRequest(_ id: ConnectionID) {
        if entries[id] != nil { return }
        makeIdleIfNew(id)
        unpark(id)
    }

    /// Keeps a connection from being replaced.
    func markBusy(_ id: ConnectionID) { entries[id]?.lastUse = nil }

    /// Makes a busy or idle connection the last one to be replaced.
    func markIdle(_ id: ConnectionID) { entries[id]?.lastUse = use() }

    // MARK: Waiting requests

    /// Exempts a connection from the listener's limits.
    func park(_ id: ConnectionID, for request: WaitingRequest) {
        guard let entry = take(id) else { return request.hangUp() }
        parked[id] = Parked(peer: entry.peer, request: request)
    }

    /// The entry of the `RequestTable` for which a connection is parked.
    func waitingRequest(of id: ConnectionID) -> WaitingRequest? { parked[id]?.request }

    /// Ends that entry, and lets the connection count as idle.
    func unpark(_ id: ConnectionID) {
        if let entry = takeParked(id) { entries[id] = entry }
    }

    private func takeParked(_ id: ConnectionID) -> Entry? {
        guard let found = parked.removeValue(forKey: id) else { return nil }
        let owner = found.request.owner
        if found.isInputEnded { halfClosed[owner]?.removeAll { $0 == id } }
        if halfClosed[owner]?.isEmpty == true { halfClosed[owner] = nil }
        return Entry(peer: found.peer, lastUse: use())
    }

    /// Gives up the oldest request of an owner that has too many on half-closed connections.
    func endInput(_ id: ConnectionID) {
        guard let found = parked[id], !found.isInputEnded else { return }
        parked[id]?.isInputEnded = true
        let owner = found.request.owner
        halfClosed[owner, default: []].append(id)
        guard halfClosed[owner, default: []].count > admin.requests.limits.halfClosedMax,
            let oldest = halfClosed[owner]?.removeFirst()
        else { return }
        parked[oldest]?.request.hangUp()
    }

    // MARK: Making room

    /// Makes the oldest new connections idle, as far as others need their descriptors.
    func returnNeededDescriptors() {
        guard admin.requests.hasTooManyNewConnections else { return }
        for (id, _) in new.sorted(by: { $0.value.lastUse ?? 0 < $1.value.lastUse ?? 0 }) {
            makeIdleIfNew(id)
            guard admin.requests.hasTooManyNewConnections else { return }
        }
    }

    /// Removes the connections above the limit, which the caller must close. Call it at the end of
    /// each turn. It spares those that were used in the turn, because their output is not yet sent.
    func evict(now: Instant) -> [ConnectionID] {
        // While the listener does not accept, no new connection would make room.
        let allowed = exchange(&hasArrivals, with: false) ? 0 : AdminLimits.connectionsExcessMax - 1
        let lastUse = exchange(&lastUseOfPastTurns, with: useCount)
        let excess = entries.count - options.connectionsMax - allowed
        guard excess > 0 else { return [] }
        let chosen = chooseIdle(excess, lastUsedBy: lastUse)
        guard let first = chosen.first.flatMap({ entries[$0] }) else { return [] }
        for id in chosen { entries[id] = nil }
        admin.countEvictedConnections(chosen.count)
        logEviction(of: first.peer, now: now)
        return chosen
    }

    /// Repeatedly takes the connection that has been idle longest, of the peer with the most.
    private func chooseIdle(_ count: Int, lastUsedBy limit: UInt64) -> [ConnectionID] {
        var byPeer: [IPAddress?: [(lastUse: UInt64, id: ConnectionID)]] = [:]
        for (id, entry) in entries {
            guard let lastUse = entry.lastUse, lastUse <= limit else { continue }
            byPeer[entry.peer, default: []].append((lastUse, id))
        }
        // A connection's rank is the number of its peer's connections that were used after it.
        let ranked = byPeer.values.flatMap { $0.sorted { $0.lastUse > $1.lastUse }.enumerated() }
        return ranked.sorted { ($0.offset, $1.element.lastUse) > ($1.offset, $0.element.lastUse) }
            .prefix(count).map(\.element.id)
    }

    private func logEviction(of peer: IPAddress?, now: Instant) {
        guard now >= nextLogTime else { return }
        nextLogTime = now + Self.logInterval
        options.logRefusal(
            "HTTP listener on \(options.address): \(options.connectionsMax) connections are open; "
                + "closing idle ones of \(peer?.description ?? "this host"); use smaller "
                + "connection pools")
    }
}
