import Base

/// Keeps slow queries from adding work: those that read the store, or have a large response.
///
/// ```
///   [waiting for room] --> reading --> sent --> handled by the sender
/// ```
/// A sender repeats a query that has no response yet, and the host ignores a repeat in each of
/// these stages. A large response waits while others take `bytesMax`, from their read until their
/// sender has handled them. A slow link delays only the queries of its own node.
///
/// Owned by one host. Bounded by `RangeLimits.openQueriesMax` waiting queries; any other query is
/// forgotten after `RangeLimits.queryTimeMax`, when its sender has given up. No result depends on
/// the order of a dictionary. Invariant: `readBytes` is the sum over the queries that are reading.
struct SlowQueries {
    /// Equal for a query and its repeats.
    struct ID: Hashable {
        let query: Query
        let sender: WorkerAddress
    }

    /// A query that waits for room, as its sender has encoded it.
    struct Waiting {
        let id: ID
        let bytes: [UInt8]
        fileprivate let deadline: Instant
    }

    private enum Stage {
        case waiting
        case reading(bytes: Int)
        case sent
    }

    /// Each response has several copies. This exceeds the mail that publishers keep in transit to
    /// a node, so that they cannot block the responses. The last response may be of any size.
    private static var bytesMax: Int { 4 << 20 }
    /// A query that is refused after this time still has its response before its sender gives up.
    private static var waitMax: Duration { .seconds(2) }
    /// How often the mail is measured while a query waits.
    static var reviewInterval: Duration { .milliseconds(1) }
    private static var expiryInterval: Duration { .seconds(1) }

    private let node: NodeID
    private var open: [ID: (stage: Stage, until: Instant)] = [:]
    private var waiting: [Waiting] = []
    private var readBytes = 0
    /// The bytes of large responses that each `destination` may not have handled yet.
    private var unhandled: [WorkerAddress: Int] = [:]
    private var nextExpiry = Instant.zero
    /// What a new query finds. It waits behind the others, and for a fresh measurement.
    private(set) var room = ResponseRoom.available

    init(node: NodeID) { self.node = node }

    var isEmpty: Bool { open.isEmpty }
    var hasWaiting: Bool { !waiting.isEmpty }

    /// The workers of another node share one link.
    func destination(of address: WorkerAddress) -> WorkerAddress {
        address.node == node ? address : WorkerAddress(node: address.node, worker: WorkerIndex(0))
    }

    /// A response that is no longer in transit was lost, so its query must be served again.
    func isRepeat(_ id: ID, now: Instant, inTransit: () -> Int) -> Bool {
        guard let known = open[id], now < known.until else { return false }
        guard case .sent = known.stage else { return true }
        return inTransit() > ResponseRoom.smallBytesMax
    }

    mutating func wait(_ id: ID, bytes: [UInt8], now: Instant) {
        waiting.append(Waiting(id: id, bytes: bytes, deadline: now + Self.waitMax))
        set(.waiting, for: id, now: now)
    }

    /// `bytes` is 0 for a small response.
    mutating func recordRead(_ id: ID, bytes: Int, now: Instant) {
        set(.reading(bytes: bytes), for: id, now: now)
    }

    mutating func recordResponse(_ id: ID, bytes: Int, now: Instant) {
        guard bytes > ResponseRoom.smallBytesMax else { return set(nil, for: id, now: now) }
        unhandled[destination(of: id.sender), default: 0] += bytes
        set(.sent, for: id, now: now)
    }

    /// Those that may not have handled a large response. Measure their mail before `next`.
    var destinations: [WorkerAddress] { Array(unhandled.keys) }

    /// Takes the bytes of all mail that is in transit to a destination.
    mutating func recordMail(_ bytes: Int, to destination: WorkerAddress) {
        let left = min(unhandled[destination] ?? 0, bytes)
        unhandled[destination] = left > 0 ? left : nil
    }

    /// Removes and returns the oldest query that has room, or that has waited too long.
    mutating func next(now: Instant) -> (query: Waiting, room: ResponseRoom)? {
        update(now: now)
        let localBytes = unhandled.reduce(0) { $0 + ($1.key.node == node ? $1.value : 0) }
        let position = waiting.firstIndex {
            let sender = $0.id.sender
            let mail = sender.node == node ? localBytes : unhandled[destination(of: sender)] ?? 0
            return readBytes + mail < Self.bytesMax
        }
        guard position != nil || waiting.first.map({ $0.deadline <= now }) == true else {
            return nil
        }
        let query = waiting.remove(at: position ?? 0)
        set(nil, for: query.id, now: now)
        return (query, position == nil ? .exhausted : .available)
    }

    private mutating func set(_ stage: Stage?, for id: ID, now: Instant) {
        if case .reading(let bytes) = open[id]?.stage { readBytes -= bytes }
        if case .reading(let bytes) = stage { readBytes += bytes }
        open[id] = stage.map { ($0, now + RangeLimits.queryTimeMax) }
        update(now: now)
    }

    private mutating func update(now: Instant) {
        if now >= nextExpiry {
            nextExpiry = now + Self.expiryInterval
            for (id, known) in open where known.until <= now {
                if case .reading(let bytes) = known.stage { readBytes -= bytes }
                open[id] = nil
            }
        }
        let hasRoom = waiting.isEmpty && unhandled.values.reduce(readBytes, +) < Self.bytesMax
        room =
            hasRoom ? .available : waiting.count < RangeLimits.openQueriesMax ? .later : .exhausted
    }
}
