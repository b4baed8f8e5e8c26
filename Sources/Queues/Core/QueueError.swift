import NodeAPI

/// Why an operation on a definition or a managed queue has failed.
package struct QueueError: Error, Equatable, CustomStringConvertible {
    /// The raw value is the error code of the HTTP API.
    package enum Kind: String, Sendable {
        case unavailable, notFound, definitionInvalid, conditionFailed, notEmpty
        case conflict, quotaExceeded, queryInvalid
        /// A new definition or a deletion would discard stored messages.
        case wouldDiscard
        /// A change may have taken effect, or will.
        case unknown
    }

    package let kind: Kind
    package let description: String

    package init(_ kind: Kind, _ description: String) {
        self.kind = kind
        self.description = description
    }

    package static let lost = QueueError(
        .conflict, "the queue has a new reader or was deleted; retry")

    package static func notInForce(_ subject: String) -> QueueError {
        QueueError(
            .unknown,
            "the change of \(subject) is stored, but not yet in force on every queue; see "
                + "`apus ctl cluster status`, and repeat the request to wait for it")
    }

    package static func wouldDiscard(deleting subject: String, _ cause: String) -> QueueError {
        QueueError(
            .wouldDiscard,
            "\(subject): \(cause); nothing was deleted, so retry when they are delivered, or use "
                + "purge=true or --purge to discard them")
    }

    package static func lossUnknown(_ subject: String) -> QueueError {
        QueueError(
            .unavailable,
            "the change may discard messages of \(subject), whose queues do not respond; retry, "
                + "or use acceptLoss=true or --accept-loss")
    }

    /// The error for a response that is not the expected one.
    package init(_ response: AdminResponse) {
        if response == .refused(.tooLarge) {
            self.init(.quotaExceeded, "a message exceeds 64 MiB; discard it with `sinks skip`")
        } else if response == .refused(.stopped) {
            self.init(.unavailable, "the node is starting or stopping")
        } else {
            self.init(
                .unavailable,
                "storage is overloaded or has no quorum; see `apus ctl cluster status`")
        }
    }
}
