import Base

/// Limits the ban of a client ID to whoever has earned it by flapping. Anybody can send any client
/// ID, so a ban of the ID alone would let one user lock out another's device.
///
/// ```
///   user: length u16, text | address: length u16, text
/// ```
package struct BanOrigin: Equatable, Sendable {
    package let user: String
    /// Empty if the login has proved the user, which is then banned from every address.
    package let address: String

    package init(user: String, address: String) { (self.user, self.address) = (user, address) }

    /// Returns nil if nothing tells the client from others, or its name is too long to be stored.
    package init?(_ client: ClientIdentity) {
        guard client.isVerified || client.address != nil,
            client.user.utf8.count <= StoredLimits.nameBytesMax
        else { return nil }
        self.init(user: client.user, address: client.isVerified ? "" : client.peerAddress)
    }

    func matches(_ client: ClientIdentity) -> Bool {
        client.purpose != .delayedMessage && ExactName(user) == ExactName(client.user)
            && (address.isEmpty || address == client.peerAddress)
    }

    /// Like `matches`, for a client whose user or address may not be known.
    func mayMatch(_ client: ClientIdentity) -> Bool {
        (client.user.isEmpty || ExactName(user) == ExactName(client.user))
            && (address.isEmpty || client.address == nil || address == client.peerAddress)
    }

    var bytes: [UInt8] {
        var writer = ByteWriter()
        for text in [user, address] { writer.append(lengthPrefixed16: Array(text.utf8)) }
        return writer.array
    }

    /// Removes an origin from the front of `bytes`.
    static func take(from bytes: inout ArraySlice<UInt8>) -> BanOrigin? {
        var texts: [String] = []
        while texts.count < 2 {
            guard let high = bytes.popFirst(), let low = bytes.popFirst() else { return nil }
            let count = Int(high) << 8 | Int(low)
            guard count <= bytes.count else { return nil }
            texts.append(String(decoding: bytes.prefix(count), as: UTF8.self))
            bytes.removeFirst(count)
        }
        return BanOrigin(user: texts[0], address: texts[1])
    }
}

extension ClientIdentity {
    /// Whether a built-in authenticator has checked a credential for `user`.
    package var isVerified: Bool { !user.isEmpty && (login?.method ?? .anonymous) != .anonymous }
}
