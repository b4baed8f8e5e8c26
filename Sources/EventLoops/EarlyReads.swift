import Base

/// The connections that a loop reads ahead of the kernel's queue while it is behind.
///
/// A loop is behind when more sockets are ready than one turn handles. The kernel reports them in
/// order of arrival, so a subscriber's acknowledgements would wait for thousands of publishers, and
/// it would get only one window of messages in that time.
///
/// ```
///   kernel's order:  | p p p p | p p p p | p p p s |          p: publisher, s: subscriber
///   early reads:     | p p p p s | p p p p s | p p p s |      |: end of a turn
/// ```
/// Owned by one loop. `rotation` holds exactly the keys of `expiries`, at most `connectionsMax`.
/// A connection that is not listed loses nothing but its early reads.
///
/// A larger credit would not help a subscriber with a small Receive Maximum. Pausing publishers
/// whenever a queue grows would let one slow subscriber delay all others.
struct EarlyReads: ~Copyable {
    static var connectionsMax: Int { 1_024 }
    /// A turn with this many events counts as behind.
    static var eventsMin: Int { 192 }
    /// With `clientBytesMax`, this bounds what early reads add to a turn, whatever clients send.
    static var connectionsPerTurn: Int { 32 }
    /// Holds 600 acknowledgements, even if each has a TLS record of its own.
    static var clientBytesMax: Int { 16 << 10 }
    /// Less output is a few acknowledgements, which is not worth a call to the handler.
    static var outputBytesMin: Int { 32 }
    /// How long input is expected. It outlasts the round trip of a distant subscriber.
    private static var lifetime: Duration { .seconds(1) }

    /// Set by a turn that is behind, until the loop has looked at that turn's output.
    private(set) var isOutputReviewDue = false
    /// `lifetime` after the last turn that was behind.
    private var activeUntil = Instant.zero
    private var rotation = ConnectionList()
    /// Never iterated.
    private var expiries: [ConnectionID: Instant] = [:]

    func isActive(at now: Instant) -> Bool { now < activeUntil }

    /// Records that this turn is behind, and returns how often to call `next`.
    mutating func beginRound(at now: Instant) -> Int {
        if !isActive(at: now) {
            rotation.removeFirst(rotation.count)
            expiries.removeAll()
        }
        activeUntil = now + Self.lifetime
        isOutputReviewDue = true
        return min(rotation.count, Self.connectionsPerTurn)
    }

    mutating func endOutputReview() { isOutputReviewDue = false }

    /// Lists a connection, or extends its time in the list.
    mutating func add(_ id: ConnectionID, now: Instant) {
        guard rotation.count < Self.connectionsMax || expiries[id] != nil else { return }
        if expiries.updateValue(now + Self.lifetime, forKey: id) == nil { rotation.append(id) }
    }

    /// Returns the connection that has waited longest. It may have closed.
    mutating func next(at now: Instant) -> ConnectionID {
        let id = rotation[0]
        rotation.removeFirst(1)
        if now < expiries[id, default: .zero] { rotation.append(id) } else { expiries[id] = nil }
        return id
    }
}
