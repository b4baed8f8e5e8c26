import Base
import Sinks

/// Follows a batch whose messages start in order, and are confirmed one by one in any order.
/// Outcomes of messages that are not pending are ignored, because they come from the peer.
struct BatchProgress {
    private enum Stage {
        case unsent, pending, handled, failed
    }

    private var stages: [Stage]
    private var rejections: [SendResult.Rejection] = []
    private(set) var failure: ConnectorFailure?
    private(set) var started = 0
    private(set) var pending = 0

    init(count: Int) { stages = Array(repeating: .unsent, count: count) }

    var canStart: Bool { started < stages.count && failure == nil }

    /// Whether the peer has refused a message.
    var hasRefusal: Bool { rejections.contains { $0.evidence != .certain } }

    var result: SendResult {
        let handled = stages.firstIndex { $0 != .handled } ?? stages.count
        return SendResult(
            handled: handled, rejections: rejections,
            failure: handled < stages.count ? failure : nil)
    }

    /// Returns the offset of the next message, which is now pending.
    mutating func start() -> Int {
        stages[started] = .pending
        pending += 1
        started += 1
        return started - 1
    }

    mutating func confirm(_ offset: Int) { _ = end(offset, .handled) }

    mutating func reject(
        _ offset: Int, _ reason: String, _ evidence: Blame.Evidence = .certain
    ) {
        if end(offset, .handled) {
            rejections.append(.init(offset: offset, reason: reason, evidence))
        }
    }

    /// Keeps the first failure, unless a later one is more specific.
    mutating func fail(_ cause: ConnectorFailure, at offset: Int? = nil) {
        if let offset, !end(offset, .failed) { return }
        if failure == nil || (failure?.kind == .temporary && cause.kind != .temporary) {
            failure = cause
        }
    }

    private mutating func end(_ offset: Int, _ stage: Stage) -> Bool {
        guard stages.indices.contains(offset), stages[offset] == .pending else { return false }
        stages[offset] = stage
        pending -= 1
        return true
    }
}
