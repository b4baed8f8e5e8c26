import Base
import COpenSSL

/// The keys and the sequence number of one direction of a TLS connection.
///
/// ```
///   block:  key (32) | vector (12) | traffic secret, in TLS 1.3 (48)
/// ```
/// The secrets exist only in the block, which is wiped when it is freed.
package struct TrafficKeys: ~Copyable {
    private static var secretBytesMax: Int { 48 }
    private static var byteCount: Int { 44 + secretBytesMax }

    let key = UnsafeMutablePointer<UInt8>.allocate(capacity: byteCount)
    /// The number of the next record.
    package internal(set) var sequence: UInt64 = 0
    /// The explicit nonce minus the sequence number. It continues OpenSSL's series of nonces.
    var nonceOffset: UInt64 = 0

    init() { key.initialize(repeating: 0, count: Self.byteCount) }

    deinit {
        OPENSSL_cleanse(key, Self.byteCount)
        key.deallocate()
    }

    var vector: UnsafeMutablePointer<UInt8> { key + 32 }
    private var secret: UnsafeMutablePointer<UInt8> { key + 44 }

    /// Loads the key and the vector into the CPU's cache.
    func prefetch() { UnsafeRawPointer(key).prefetch(byteCount: secret - key) }

    func setSecret(hexadecimal: UnsafePointer<CChar>) {
        OPENSSL_hexstr2buf_ex(secret, Self.secretBytesMax, nil, hexadecimal, 0)
    }

    /// Derives the key and the vector from the traffic secret (RFC 8446, 7.3).
    func expandSecret(_ suite: RecordSuite) -> Bool {
        expand("key", suite.keyBytes, into: key, suite)
            && expand("iv", suite.vectorBytes, into: vector, suite)
    }

    /// Moves on to the next traffic secret (RFC 8446, 7.2). The keys are unusable after a failure.
    package mutating func update(_ suite: RecordSuite) -> Bool {
        // OpenSSL copies the secret before it writes the result.
        guard expand("traffic upd", suite.secretBytes, into: secret, suite), expandSecret(suite)
        else { return false }
        sequence = 0
        return true
    }

    private func expand(
        _ label: String, _ count: Int, into target: UnsafeMutableRawPointer, _ suite: RecordSuite
    ) -> Bool {
        let name = Array("tls13 \(label)".utf8)
        let context = [0, UInt8(count), UInt8(name.count)] + name + [0]
        return suite.derive(count, into: target, from: secret, context: context)
    }

    /// Derives the keys of TLS 1.2 from the master secret (RFC 5246, 6.3).
    static func expandMasterSecret(
        of ssl: OpaquePointer, _ suite: RecordSuite, client: inout TrafficKeys,
        server: inout TrafficKeys
    ) -> Bool {
        let keys = suite.keyBytes
        let vectors = suite.vectorBytes
        let count = suite.secretBytes + 2 * (keys + vectors)
        let master = UnsafeMutablePointer<UInt8>.allocate(capacity: count)
        defer {
            OPENSSL_cleanse(master, count)
            master.deallocate()
        }
        var serverRandom = [UInt8](repeating: 0, count: 32)
        var clientRandom = serverRandom
        SSL_get_server_random(ssl, &serverRandom, 32)
        SSL_get_client_random(ssl, &clientRandom, 32)
        let context = Array("key expansion".utf8) + serverRandom + clientRandom
        let block = master + suite.secretBytes
        guard
            SSL_SESSION_get_master_key(SSL_get_session(ssl), master, suite.secretBytes)
                == suite.secretBytes,
            suite.derive(2 * (keys + vectors), into: block, from: master, context: context)
        else { return false }
        client.key.update(from: block, count: keys)
        server.key.update(from: block + keys, count: keys)
        client.vector.update(from: block + 2 * keys, count: vectors)
        server.vector.update(from: block + 2 * keys + vectors, count: vectors)
        // The Finished messages were the first records under these keys.
        client.sequence = 1
        server.sequence = 1
        return true
    }
}
