import Base
import Policy

/// The connections of one client that one worker has refused for one reason.
///
/// The names are as the client sent them, shortened. Apply `CredentialMask` before showing them.
package struct RecentRefusal: Equatable, Sendable, WireRecord {
    /// The tenant that the login has claimed.
    package var tenant = TenantName.standard
    /// Empty if no CONNECT was read.
    package var clientID = ""
    package var user = ""
    /// Of the last attempt.
    package var peer = ""
    package var listener = ""
    /// The name of the event in the log.
    package var event = ""
    /// The cause, with the options that control it.
    package var reason = ""
    package var count = 0
    /// Milliseconds since 1970.
    package var firstAt: UInt64 = 0
    package var lastAt: UInt64 = 0

    package init() {}

    package var address: IPAddress? { IPAddress(peer: peer) }

    package static var blank: Self { Self() }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&tenant)
        wire.field(&clientID)
        wire.field(&user)
        wire.field(&peer)
        wire.field(&listener)
        wire.field(&event)
        wire.field(&reason)
        wire.field(&count)
        wire.field(&firstAt)
        wire.field(&lastAt)
    }
}
