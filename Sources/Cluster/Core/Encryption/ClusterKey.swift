import Base

/// A secret that all nodes of a cluster have: who knows it belongs to it.
package struct ClusterKey: Equatable, Sendable, CustomStringConvertible {
    package static let byteCount = AuthenticatedCipher.keyByteCount

    let bytes: [UInt8]
    /// Names the key on the wire without telling anything of it.
    package let id: UInt32

    /// Nil unless there are `byteCount` bytes.
    package init?(_ bytes: [UInt8]) {
        guard bytes.count == Self.byteCount else { return nil }
        self.bytes = bytes
        id = KeyedDigest.hmacSHA256(key: bytes, Array("apus cluster key".utf8))[..<4]
            .reduce(0) { $0 << 8 | UInt32($1) }
    }

    /// Reads Base64, as a configuration has it.
    package init?(base64 text: String) {
        guard let bytes = Base64.decode(Array(text.utf8)) else { return nil }
        self.init(bytes)
    }

    /// The key of one life of one sender: numbers of different senders never meet under one key.
    func cipher(for session: CipherSession) -> AuthenticatedCipher {
        var label = Array("apus gossip 1".utf8)
        for part in [session.high, session.low] {
            for shift in stride(from: 56, through: 0, by: -8) {
                label.append(UInt8(truncatingIfNeeded: part >> UInt64(shift)))
            }
        }
        return AuthenticatedCipher(key: KeyedDigest.hmacSHA256(key: bytes, label))
    }

    /// Never the secret.
    package var description: String { "key \(String(id, radix: 16))" }
}

/// One life of a sender, by 128 bits of chance.
package struct CipherSession: Hashable, Sendable {
    package var high: UInt64
    package var low: UInt64

    package init(high: UInt64, low: UInt64) {
        self.high = high
        self.low = low
    }
}
