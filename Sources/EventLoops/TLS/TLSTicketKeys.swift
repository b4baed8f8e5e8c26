import Base
import COpenSSL

/// The keys that encrypt one listener's session tickets. They are shared by all loops, so that a
/// client can resume on any loop, and they carry over to the new context on a reload.
///
/// The keys are derived from the node's secrets and the listener's name. A ticket is therefore
/// valid only on listeners of the same name, on every node that has the secret.
package final class TLSTicketKeys: Sendable {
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
        let cipherKey = derive("cipher", from: secret)
        let macKey = derive("mac", from: secret)
        guard
            EVP_CipherInit_ex(cipher, EVP_aes_256_cbc(), nil, cipherKey, vector, seals ? 1 : 0)
                == 1,
            apus_tls_start_mac(mac, macKey, macKey.count) == 1
        else { return -1 }
        return isCurrent ? 1 : 2
    }

    private func derive(_ purpose: String, from secret: TLSTicketSecrets.Secret) -> [UInt8] {
        KeyedDigest.hmacSHA256(key: secret.bytes, Array(purpose.utf8) + [0] + listener)
    }
}
