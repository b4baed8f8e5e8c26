extension ApusNode {
    /// An error of a method of the node.
    public struct Failure: Error, CustomStringConvertible {
        /// What a caller can do about a failure.
        public enum Kind: Sendable {
            /// An option, or a file that it names, is invalid.
            case configuration
            /// The node cannot use an address, its data directory or another resource of the host.
            case host
            /// The message is invalid or exceeds a quota. If a receiver's queue was full, the other
            /// receivers have got the message.
            case refused
            /// The node is overloaded, stopping or without a majority. Try again later.
            case unavailable
            /// The message may have been published. Publishing it again may duplicate it.
            case outcomeUnknown
        }

        public let kind: Kind
        /// What failed, and what to do.
        public let description: String

        init(_ kind: Kind, _ description: String) {
            self.kind = kind
            self.description = description
        }
    }
}
