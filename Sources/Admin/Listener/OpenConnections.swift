import Base
import EventLoops

/// Counts the connections of one HTTP listener, and chooses those that must give way. Confined to
/// the listener's loop.
///
/// | A connection | counts towards |
/// |---|---|
/// | parked: it has an entry in the `RequestTable` | that table's entries |
/// | lent: the usual case | that table's loans, with the bytes that it holds |
/// | reserved: the table has no room for it | `AdminOptions.reservedConnections` |
///
/// A reserved connection ends with its response. While the reserve is used up, the listener does
/// not accept, and one that has been silent for `AdminOptions.evictionSilence` is closed. A lent
/// connection becomes reserved when it outgrows its loan, or when MQTT clients need its descriptor.
/// Only that can exceed the reserve. Beyond `AdminLimits.connectionsExcessMax` more, connections
/// are closed at once, unless they are busy.
final class OpenConnections {
    private struct Entry {
        /// The address of the socket's peer; nil for a Unix socket.
        let peer: IPAddress?
        /// When the connection last made progress. Nil while it is busy with a request.
        var lastUse: Instant?
        var lentBytes = 0
    }

    private struct Parked {
        let peer: IPAddress?
        let request: WaitingRequest
        var isInputEnded = false
    }

    private static let logInterval = Duration.seconds(10)
    /// A turn frees this fraction of the reserve. One connection a turn would keep a long accept
    /// queue waiting for seconds.
    private static let batches = 8

    private let options: AdminOptions
    private let admin: AdminState
    private var reserved: [ConnectionID: Entry] = [:]
    private var lent: [ConnectionID: Entry] = [:]
    private var parked: [ConnectionID: Parked] = [:]
    /// The parked connections whose input has ended, oldest first.
    private var halfClosed: [RequestTable.Owner: [ConnectionID]] = [:]
    private var nextLogTime = Instant.zero

    init(_ options: AdminOptions, state: AdminState) {
        self.options = options
        admin = state
    }

    /// Whether the listener may accept.
    var hasRoom: Bool { reserved.count < options.reservedConnections }

    /// Whether connections use descriptors that MQTT clients may need.
    var exceedsReserve: Bool { reserved.count + lent.count > options.reservedConnections }

    func add(_ id: ConnectionID, peer: IPAddress?, now: Instant) {
        reserved[id] = Entry(peer: peer, lastUse: now)
        _ = lend(to: id, holding: 0)
    }

    /// Charges a connection that holds `byteCount` bytes of input and output to the table. Returns
    /// false if there is no room for that. The connection is then reserved.
    func lend(to id: ConnectionID, holding byteCount: Int) -> Bool {
        let usual =
            options.tls == nil ? AdminLimits.connectionBytes : AdminLimits.tlsConnectionBytes
        let bytes = usual + max(byteCount - AdminLimits.connectionBytes, 0)
        if parked[id] != nil || lent[id]?.lentBytes == bytes { return true }
        endLoan(id)
        guard reserved[id] != nil, admin.requests.addLoan(bytes: bytes) else { return false }
        lent[id] = reserved.removeValue(forKey: id)
        lent[id]?.lentBytes = bytes
        return true
    }

    /// Makes a lent connection a reserved one.
    func endLoan(_ id: ConnectionID) {
        guard let entry = lent.removeValue(forKey: id) else { return }
        admin.requests.removeLoan(bytes: entry.lentBytes)
        reserved[id] = entry
    }

    /// Forgets a connection whose descriptor is closed.
    func remove(_ id: ConnectionID) {
        parked[id]?.request.hangUp()
        _ = take(id)
    }

    private func take(_ id: ConnectionID) -> Entry? {
        endLoan(id)
        return reserved.removeValue(forKey: id) ?? takeParked(id)
    }

    /// Keeps a connection from being closed.
    func markBusy(_ id: ConnectionID) { setLastUse(of: id, to: nil) }

    /// Records progress on a connection that may be closed once it is silent.
    func markIdle(_ id: ConnectionID, now: Instant) { setLastUse(of: id, to: now) }

    func isReserved(_ id: ConnectionID) -> Bool { reserved[id] != nil }

    /// Treats a reserved connection as silent for this long. It still lasts until the next turn.
    func countSilence(_ silence: Duration, of id: ConnectionID, now: Instant) {
        let counted = min(silence, options.evictionSilence - .nanoseconds(1))
        reserved[id]?.lastUse = now + (.zero - counted)
    }

    private func setLastUse(of id: ConnectionID, to time: Instant?) {
        lent[id]?.lastUse = time
        reserved[id]?.lastUse = time
    }

    // MARK: Waiting requests

    /// Exempts a connection from the listener's limits.
    func park(_ id: ConnectionID, for request: WaitingRequest) {
        guard let entry = take(id) else { return request.hangUp() }
        parked[id] = Parked(peer: entry.peer, request: request)
    }

    /// The entry of the `RequestTable` for which a connection is parked.
    func waitingRequest(of id: ConnectionID) -> WaitingRequest? { parked[id]?.request }

    /// Ends that entry, if there is one.
    func unpark(_ id: ConnectionID, now: Instant) {
        if let entry = takeParked(id) { add(id, peer: entry.peer, now: now) }
    }

    private func takeParked(_ id: ConnectionID) -> Entry? {
        guard let found = parked.removeValue(forKey: id) else { return nil }
        let owner = found.request.owner
        if found.isInputEnded { halfClosed[owner]?.removeAll { $0 == id } }
        if halfClosed[owner]?.isEmpty == true { halfClosed[owner] = nil }
        return Entry(peer: found.peer)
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

    /// Ends the loans of the longest idle connections, as far as others need their descriptors.
    func returnNeededDescriptors() {
        guard !lent.isEmpty, admin.requests.hasTooManyLoans else { return }
        for id in Self.rankIdle(lent, usedBy: .distantFuture) {
            endLoan(id)
            guard admin.requests.hasTooManyLoans else { return }
        }
    }

    /// Removes the connections that must give way, which the caller must close. Call it at the end
    /// of each turn. It spares those that were used in the turn, because their output is not sent.
    func evict(now: Instant) -> [ConnectionID] {
        guard !hasRoom else { return [] }
        let excess = reserved.count - options.reservedConnections
        let urgent = excess - AdminLimits.connectionsExcessMax
        let silence = urgent > 0 ? .nanoseconds(1) : options.evictionSilence
        let chosen = Self.rankIdle(reserved, usedBy: now + (.zero - silence))
            .prefix(urgent > 0 ? urgent : excess + 1 + options.reservedConnections / Self.batches)
        guard let first = chosen.first.flatMap({ reserved[$0] }) else { return [] }
        for id in chosen { reserved[id] = nil }
        admin.countEvictedConnections(chosen.count)
        logEviction(of: first.peer, now: now)
        return Array(chosen)
    }

    /// Repeatedly takes the connection that has been idle longest, of the peer with the most.
    private static func rankIdle(_ entries: [ConnectionID: Entry], usedBy limit: Instant)
        -> [ConnectionID]
    {
        var byPeer: [IPAddress?: [(lastUse: Instant, id: ConnectionID)]] = [:]
        for (id, entry) in entries {
            guard let lastUse = entry.lastUse, lastUse <= limit else { continue }
            byPeer[entry.peer, default: []].append((lastUse, id))
        }
        // A connection's rank is the number of its peer's connections that were used after it.
        let ranked = byPeer.values.flatMap { $0.sorted { $0.lastUse > $1.lastUse }.enumerated() }
        return ranked.sorted { ($0.offset, $1.element.lastUse) > ($1.offset, $0.element.lastUse) }
            .map(\.element.id)
    }

    private func logEviction(of peer: IPAddress?, now: Instant) {
        guard now >= nextLogTime else { return }
        nextLogTime = now + Self.logInterval
        options.logRefusal(
            "HTTP listener on \(options.address): no room for further connections; closing idle "
                + "ones of \(peer?.description ?? "this host"); use smaller connection pools, or "
                + "raise the limit of open files")
    }
}
