import Base

/// The secret that all nodes of a cluster share. Knowing it proves membership.
package struct ClusterKey: Equatable, Sendable, CustomStringConvertible {
    package static let byteCount = AuthenticatedCipher.keyByteCount

    let bytes: [UInt8]
    /// Identifies the key on the wire without revealing anything about it.
    package let id: UInt32

    /// Returns nil unless there are exactly `byteCount` bytes.
    package init?(_ bytes: [UInt8]) {
        guard bytes.count == Self.byteCount else { return nil }
        self.bytes = bytes
        id = KeyedDigest.hmacSHA256(key: bytes, Array("apus cluster key".utf8))[..<4]
            .reduce(0) { $0 << 8 | UInt32($1) }
    }

    /// Parses a key in base64, as written in a configuration.
    package init?(base64 text: String) {
        guard let bytes = Base64.decode(Array(text.utf8)) else { return nil }
        self.init(bytes)
    }

    /// Derives the cipher for one run of one sender, so that different senders never use the same
    /// nonce with the same key.
    func cipher(for session: CipherSession) -> AuthenticatedCipher {
        var label = Array("apus gossip 1".utf8)
        for part in [session.high, session.low] {
            for shift in stride(from: 56, through: 0, by: -8) {
                label.append(UInt8(truncatingIfNeeded: part >> UInt64(shift)))
            }
        }
        return AuthenticatedCipher(key: KeyedDigest.hmacSHA256(key: bytes, label))
    }

    /// Shows the key ID, never the secret.
    package var description: String { "key \(String(id, radix: 16))" }
}

/// 128 random bits that identify one run of a sender.
package struct CipherSession: Hashable, Sendable {
    package var high: UInt64
    package var low: UInt64

    package init(high: UInt64, low: UInt64) {
        self.high = high
        self.low = low
    }
}
