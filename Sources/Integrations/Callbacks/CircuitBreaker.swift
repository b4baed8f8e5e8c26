import Base

/// Stops the requests to a server that is down, so that clients are refused at once.
///
/// ```
///  closed ── failures of several parties in a row ──> open ── openTime ──> one trial request
///     ^                                                ^────── failure ──────┤
///     └─────────────────────────── success ──────────────────────────────────┘
/// ```
/// Each party counts once, so the failures of one cannot open the circuit.
struct CircuitBreaker: Sendable {
    private static let openTime = Duration.seconds(2)

    /// The parties that have failed since the last success. Fewer than `Outage.weightMax`.
    private var parties: Set<[String]> = []
    private var weight = 0
    /// The earliest time of the next trial, or nil while the circuit is closed.
    private var nextTrial: Instant?
    private var lastFailure = ""

    var isOpen: Bool { nextTrial != nil }

    /// Returns the last failure if no request may be sent now.
    func refusal(now: Instant) -> String? { now < nextTrial ?? now ? lastFailure : nil }

    /// Records that a request is sent. `timeout` is the longest that it can take.
    mutating func recordRequest(now: Instant, timeout: Duration) {
        if isOpen { nextTrial = now + timeout + Self.openTime }
    }

    /// A failure without a party always counts.
    mutating func record(_ outage: Outage, of party: [String]?, now: Instant) {
        lastFailure = outage.reason
        if !isOpen, party.map({ parties.insert($0).inserted }) ?? true { weight += outage.weight }
        if weight >= Outage.weightMax { nextTrial = now + Self.openTime }
    }
}
