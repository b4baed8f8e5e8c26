/// Why a connector made no progress. The reason is for the operator, and holds no secret.
package struct ConnectorFailure: Error, Equatable, Sendable, CustomStringConvertible {
    /// What has to change before a retry can succeed.
    package enum Kind: Sendable {
        /// Probably nothing.
        case temporary
        /// The definition, a secret or the destination's setup.
        case configuration
        /// The batch: the destination refuses one of the unconfirmed messages, or their total size.
        case message
    }

    /// What else may explain a failure whose kind is not `message`.
    package enum Suspect: Sendable {
        /// The destination has not finished the batch in time.
        case size
        /// The destination has failed while it worked on the batch.
        case content
    }

    /// A reason may quote the other system, so it is cut to this many Unicode scalars.
    package static let reasonLengthMax = 600

    package var kind: Kind
    package var reason: String
    /// How long the destination has asked to be left alone.
    package var retryAfter: Duration?
    package var suspect: Suspect?
    /// Whether the destination's own code has failed, as with status 500. An outage does that, but
    /// so does a handler that cannot parse one message.
    package var isHandlerError = false
    /// Whether the request went to an address of its tenant's own, so that others may still work.
    package var concernsTenant = false

    package init(
        _ kind: Kind, _ reason: String, retryAfter: Duration? = nil, suspect: Suspect? = nil
    ) {
        self.suspect = suspect
        self.kind = kind
        self.reason = String(reason.unicodeScalars.prefix(Self.reasonLengthMax))
            .split(whereSeparator: { $0.isWhitespace || $0 < " " }).joined(separator: " ")
        self.retryAfter = retryAfter
    }

    package var description: String { reason }
}
