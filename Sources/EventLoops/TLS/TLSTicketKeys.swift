import Base
import COpenSSL

/// The keys that encrypt session tickets. They are shared by all loops, so that a client can resume
/// on any loop, and they carry over to the new context on a reload.
///
/// ```
///   current (encrypts, decrypts) -> previous (decrypts) -> oldest (decrypts) -> discarded
/// ```
/// The keys are rotated on the first use after `period`, which limits how long a stolen key is
/// useful. The lock is taken briefly during handshakes, and never on the data path.
package final class TLSTicketKeys: Sendable {
    /// The number of keys that can still decrypt tickets.
    private static let keysMax = 3

    struct Key {
        let name: [UInt8]
        let cipher: [UInt8]
        let mac: [UInt8]

        init() {
            name = SecureRandom.bytes(16)
            cipher = SecureRandom.bytes(32)
            mac = SecureRandom.bytes(32)
        }
    }

    private struct State {
        /// The current key comes first.
        var keys: [Key]
        var rotatedAt: Instant
    }

    private let state: Guarded<State>
    private let period: Duration

    /// Creates keys that are rotated after each `period` of use.
    package init(period: Duration = .seconds(8 * 3600)) {
        self.period = period
        state = Guarded(State(keys: [Key()], rotatedAt: System.now))
    }

    /// Generates a new current key and discards the oldest.
    package func rotate() {
        state.withLock { Self.rotate(&$0, System.now) }
    }

    private static func rotate(_ state: inout State, _ now: Instant) {
        state.keys = Array(([Key()] + state.keys).prefix(keysMax))
        state.rotatedAt = now
    }

    /// The key that encrypts new tickets.
    var current: Key {
        state.withLock { state in
            let now = System.now
            if now - state.rotatedAt >= period { Self.rotate(&state, now) }
            return state.keys[0]
        }
    }

    /// Returns the key with this name, and whether it is the current key.
    func find(_ name: UnsafeBufferPointer<UInt8>) -> (key: Key, isCurrent: Bool)? {
        state.withLock { state in
            guard let index = state.keys.firstIndex(where: { $0.name.elementsEqual(name) }) else {
                return nil
            }
            return (state.keys[index], index == 0)
        }
    }

    /// Implements OpenSSL's ticket key callback by setting up the cipher and MAC for a ticket.
    /// Returns 1 on success, 2 on success if a new ticket should also be issued, 0 for an unknown
    /// key and -1 on failure.
    func prepare(
        name: UnsafeMutablePointer<UInt8>, vector: UnsafeMutablePointer<UInt8>,
        cipher: OpaquePointer, mac: OpaquePointer, seals: Bool
    ) -> Int32 {
        if seals {
            let key = current
            for (index, byte) in key.name.enumerated() { name[index] = byte }
            guard RAND_bytes(vector, 16) == 1,
                EVP_EncryptInit_ex(cipher, EVP_aes_256_cbc(), nil, key.cipher, vector) == 1,
                apus_tls_start_mac(mac, key.mac, key.mac.count) == 1
            else { return -1 }
            return 1
        }
        guard let found = find(UnsafeBufferPointer(start: name, count: 16)) else { return 0 }
        guard EVP_DecryptInit_ex(cipher, EVP_aes_256_cbc(), nil, found.key.cipher, vector) == 1,
            apus_tls_start_mac(mac, found.key.mac, found.key.mac.count) == 1
        else { return -1 }
        return found.isCurrent ? 1 : 2
    }
}
