/// What became of a batch.
package struct SendResult: Equatable, Sendable {
    /// A message that can never be delivered as it is, and so becomes a dead letter.
    package struct Rejection: Equatable, Sendable {
        /// Counted from the start of the batch.
        package var offset: Int
        package var reason: String

        package init(offset: Int, reason: String) {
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

    /// Omits rejections beyond the handled prefix, because those messages will be sent again.
    package init(handled: Int, rejections: [Rejection] = [], failure: ConnectorFailure? = nil) {
        self.handled = handled
        self.rejections = rejections.filter { $0.offset < handled }.sorted { $0.offset < $1.offset }
        self.failure = failure
    }
}
