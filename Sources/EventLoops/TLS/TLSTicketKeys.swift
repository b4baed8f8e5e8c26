import Base
import COpenSSL

/// The keys that encrypt one listener's session tickets. They are shared by all loops, so that a
/// client can resume on any loop, and they carry over to the new context on a reload.
///
/// The keys are derived from the node's secrets and the listener's name. A ticket is therefore
/// valid only on listeners of the same name, on every node that has the secret. A session ID
/// is valid on the same listener of this node.
///
/// The secrets are random, so tickets are lost when all nodes stop. A secret derived from the
/// cluster key would let a leaked key decrypt every past ticket.
package final class TLSTicketKeys: Sendable {
    /// The keys that one secret yields for one listener.
    struct Derived {
        let cipher: [UInt8]
        let mac: [UInt8]
    }

    // The handshakes of all loops share it. OpenSSL never changes a fetched cipher.
    nonisolated(unsafe) private static let algorithm = EVP_CIPHER_fetch(nil, "AES-256-CBC", nil)

    private let secrets: TLSTicketSecrets
    private let listener: [UInt8]

    package init(_ secrets: TLSTicketSecrets = TLSTicketSecrets(), listener: String = "") {
        self.secrets = secrets
        self.listener = Array(listener.utf8)
    }

    /// Implements OpenSSL's ticket key callback by setting up the cipher and MAC for a ticket.
    /// Returns 1 on success, 2 on success if a new ticket should also be issued, 0 for an unknown
    /// key and -1 on failure.
    func prepare(
        name: UnsafeMutablePointer<UInt8>, vector: UnsafeMutablePointer<UInt8>,
        cipher: OpaquePointer, mac: OpaquePointer, seals: Bool
    ) -> Int32 {
        let nameBytes = UnsafeMutableBufferPointer(
            start: name, count: TLSTicketSecrets.Secret.nameByteCount)
        guard
            let (secret, isCurrent) = seals
                ? (secrets.current, true) : secrets.find(Array(nameBytes))
        else { return 0 }
        if seals {
            _ = nameBytes.update(fromContentsOf: secret.name)
            guard RAND_bytes(vector, 16) == 1 else { return -1 }
        }
        let keys = secret.keys(of: listener) {
            Derived(cipher: derive("cipher", from: secret), mac: derive("mac", from: secret))
        }
        guard
            EVP_CipherInit_ex(cipher, Self.algorithm, nil, keys.cipher, vector, seals ? 1 : 0) == 1,
            apus_tls_start_mac(mac, keys.mac, keys.mac.count) == 1
        else { return -1 }
        return isCurrent ? 1 : 2
    }

    /// Saves a session under its ID.
    func store(_ session: OpaquePointer?) {
        var count: UInt32 = 0
        let id = SSL_SESSION_get_id(session, &count)
        var bytes = [UInt8](repeating: 0, count: max(Int(i2d_SSL_SESSION(session, nil)), 0))
        let written = bytes.withUnsafeMutableBufferPointer { buffer in
            var cursor = buffer.baseAddress
            return buffer.isEmpty ? 0 : i2d_SSL_SESSION(session, &cursor)
        }
        guard written > 0 else { return }
        secrets.store(session: bytes, as: key(UnsafeBufferPointer(start: id, count: Int(count))))
    }

    /// Returns a copy of a saved session, which the caller must free.
    func session(id: UnsafeBufferPointer<UInt8>) -> OpaquePointer? {
        guard let bytes = secrets.session(key(id)) else { return nil }
        TicketDecoding.begin()
        defer { TicketDecoding.end() }
        return bytes.withUnsafeBufferPointer { buffer in
            var cursor = buffer.baseAddress
            return d2i_SSL_SESSION(nil, &cursor, buffer.count)
        }
    }

    private func key(_ id: UnsafeBufferPointer<UInt8>) -> [UInt8] { listener + [0] + Array(id) }

    private func derive(_ purpose: String, from secret: TLSTicketSecrets.Secret) -> [UInt8] {
        KeyedDigest.hmacSHA256(key: secret.bytes, Array(purpose.utf8) + [0] + listener)
    }
}
