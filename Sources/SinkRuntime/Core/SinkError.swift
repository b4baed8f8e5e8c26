import NodeAPI

/// Why an operation on a sink, a source, a stream or one of their queues has failed.
package struct SinkError: Error, Equatable, CustomStringConvertible {
    /// The raw value is the error code of the HTTP API.
    package enum Kind: String, Sendable {
        case unavailable, notFound, definitionInvalid, conditionFailed, notFinalized, notEmpty
        case conflict, quotaExceeded, queryInvalid
        /// A change may have taken effect, or will.
        case unknown
    }

    package let kind: Kind
    package let description: String

    package init(_ kind: Kind, _ description: String) {
        self.kind = kind
        self.description = description
    }

    static let lost = SinkError(.conflict, "the queue has a new reader or was deleted; retry")

    /// The error for a response that is not the expected one.
    init(_ response: AdminResponse) {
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
