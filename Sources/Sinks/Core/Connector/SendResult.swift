import Base

/// What became of a batch.
package struct SendResult: Equatable, Sendable {
    /// A message that cannot be delivered as it is.
    package struct Rejection: Equatable, Sendable {
        /// Counted from the start of the batch.
        package var offset: Int
        package var reason: String
        package var evidence: Blame.Evidence

        package init(offset: Int, reason: String, _ evidence: Blame.Evidence = .certain) {
            self.evidence = evidence
            self.offset = offset
            self.reason = reason
        }
    }

    /// The length of the prefix in which every message is confirmed or rejected.
    package let handled: Int
    /// In order, and all within that prefix.
    package let rejections: [Rejection]
    /// Why the rest was not confirmed. If nil, the rest can be sent at once.
    package let failure: ConnectorFailure?

    /// Whether no confirmed message had anything to write, as with an empty `forEach`. They then
    /// do not show that the destination works.
    package let wroteNothing: Bool

    /// The longest wait for a response, if the batch took several that each had a timeout.
    package var longestWait: Duration?

    /// How the attempt has ended. A destination that takes no message for now is unreachable.
    package var outcome: Blame.Outcome {
        if let failure { return failure.kind == .message ? .refused : .unreachable }
        return handled == 0 ? .unreachable : rejections.isEmpty ? .accepted : .refused
    }

    /// Omits rejections beyond the handled prefix, because those messages will be sent again.
    package init(
        handled: Int, rejections: [Rejection] = [], failure: ConnectorFailure? = nil,
        wroteNothing: Bool = false
    ) {
        self.wroteNothing = wroteNothing
        self.handled = handled
        self.rejections = rejections.filter { $0.offset < handled }.sorted { $0.offset < $1.offset }
        self.failure = failure
    }
}
