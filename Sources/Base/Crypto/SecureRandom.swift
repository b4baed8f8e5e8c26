import COpenSSL

/// Cryptographically secure random bytes, for salts, keys, nonces and the seeds of `SeededRandom`.
///
/// For Shell code only. Core code takes its random numbers from a `SeededRandom` that is passed in.
package enum SecureRandom {
    /// `count` unpredictable bytes.
    package static func bytes(_ count: Int) -> [UInt8] {
        guard count > 0 else { return [] }
        var bytes = [UInt8](repeating: 0, count: count)
        // Without entropy the node must not run, because salts and keys would be guessable.
        invariant(
            RAND_bytes(&bytes, Int32(count)) == 1, "cannot get \(count) secure random bytes")
        return bytes
    }

    /// An unpredictable number, for example a seed.
    package static func uint64() -> UInt64 {
        bytes(8).reduce(0) { $0 << 8 | UInt64($1) }
    }
}
