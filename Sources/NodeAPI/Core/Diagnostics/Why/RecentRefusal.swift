import Base
import Policy

/// The connections of one client that one worker has refused for one reason.
///
/// The names are as the client sent them, shortened. Apply `CredentialMask` before showing them.
package struct RecentRefusal: Equatable, Sendable {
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

    func encode(into writer: inout ByteWriter) {
        for text in [tenant.text, clientID, user, peer, listener, event, reason] {
            writer.append(text: text)
        }
        writer.append(amount: count)
        for time in [firstAt, lastAt] { writer.append(bigEndian: time) }
    }

    init(_ bytes: RawSpan, _ reader: inout ByteReader) throws(ByteShortage) {
        tenant = try reader.tenant(bytes)
        clientID = try reader.text(bytes)
        user = try reader.text(bytes)
        peer = try reader.text(bytes)
        listener = try reader.text(bytes)
        event = try reader.text(bytes)
        reason = try reader.text(bytes)
        count = try reader.amount(bytes)
        firstAt = try reader.readUInt64(bytes)
        lastAt = try reader.readUInt64(bytes)
    }
}
