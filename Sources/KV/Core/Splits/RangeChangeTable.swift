import Base

/// The splits and transfers that a host has accepted, and the outcomes that wait to be collected.
///
/// Stored inline in a `RangeHost`. Bounded by one pending request per range and by
/// `SplitLimits.outcomesMax`.
///
/// Invariants:
/// - A request leaves the table only through `finish`, so it has exactly one outcome.
/// - `nextDue` is the earliest `due` of the pending requests.
struct RangeChangeTable {
    /// What a request asks for.
    enum Change: Equatable {
        case split(upper: RangeID)
        case transfer(to: NodeID, attemptsLeft: Int)
    }

    /// An accepted request without an outcome.
    struct Request {
        let ticket: RangeChangeTicket?
        let range: RangeID
        var change: Change
        /// When the request is retried or times out. Zero until the next turn, because the host's
        /// time may be old when a request arrives.
        var due = Instant.zero
    }

    private var pending: [Request] = []
    private var results: [RangeChangeResult] = []
    private(set) var nextDue = Instant.distantFuture

    var hasResults: Bool { !results.isEmpty }

    var hasSplit: Bool {
        pending.contains { if case .split = $0.change { true } else { false } }
    }

    subscript(range: RangeID) -> Request? { pending.first { $0.range == range } }

    func requests(dueAt now: Instant) -> [Request] { pending.filter { $0.due <= now } }

    /// Adds a request, or updates the pending request of its range.
    mutating func set(_ request: Request) {
        pending.removeAll { $0.range == request.range }
        pending.append(request)
        updateNextDue()
    }

    /// Ends the pending request of a range, if there is one.
    mutating func finish(_ range: RangeID, _ outcome: RangeChangeOutcome) {
        guard let index = pending.firstIndex(where: { $0.range == range }) else { return }
        if let ticket = pending.remove(at: index).ticket { report(outcome, of: range, to: ticket) }
        updateNextDue()
    }

    /// Records an outcome for its requester to collect.
    mutating func report(
        _ outcome: RangeChangeOutcome, of range: RangeID, to ticket: RangeChangeTicket
    ) {
        if results.count == SplitLimits.outcomesMax { results.removeFirst() }
        results.append(RangeChangeResult(ticket: ticket, range: range, outcome: outcome))
    }

    mutating func takeResults(for requester: RangeChangeTicket.Requester) -> [RangeChangeResult] {
        let taken = results.filter { $0.ticket.requester == requester }
        results.removeAll { $0.ticket.requester == requester }
        return taken
    }

    private mutating func updateNextDue() {
        nextDue = pending.map(\.due).min() ?? .distantFuture
    }
}
