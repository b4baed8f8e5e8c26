import COpenSSL

/// One-shot wrappers for OpenSSL's hash functions.
///
/// Intended for handshakes, fingerprints and passwords. Each call allocates its result, so use
/// `TableHash` for tables and `BucketHash` for stored keys.
package enum Digest {
    /// Returns 20 bytes. SHA-1 is cryptographically broken, so use it only where a protocol
    /// requires it (the WebSocket handshake).
    package static func sha1(_ bytes: RawSpan) -> [UInt8] { run(bytes, EVP_sha1(), count: 20) }

    /// Returns 20 bytes. See the `RawSpan` overload of `sha1(_:)`.
    package static func sha1(_ bytes: [UInt8]) -> [UInt8] { bytes.withRawSpan { sha1($0) } }

    /// 32 bytes.
    package static func sha256(_ bytes: RawSpan) -> [UInt8] { run(bytes, EVP_sha256(), count: 32) }

    /// 32 bytes.
    package static func sha256(_ bytes: [UInt8]) -> [UInt8] { bytes.withRawSpan { sha256($0) } }

    /// 64 bytes.
    package static func sha512(_ bytes: [UInt8]) -> [UInt8] {
        bytes.withRawSpan { run($0, EVP_sha512(), count: 64) }
    }

    private static func run(_ bytes: RawSpan, _ function: OpaquePointer?, count: Int) -> [UInt8] {
        var digest = [UInt8](repeating: 0, count: count)
        let status = bytes.withUnsafeBytes { input in
            digest.withUnsafeMutableBufferPointer { output in
                EVP_Digest(
                    input.baseAddress, input.count, output.baseAddress, nil, function, nil)
            }
        }
        invariant(status == 1, "OpenSSL failed to hash \(bytes.byteCount) bytes")
        return digest
    }
}
