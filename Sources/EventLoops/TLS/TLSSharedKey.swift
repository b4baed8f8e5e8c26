import Base
import COpenSSL

/// A TLS 1.3 external pre-shared key (RFC 8446, 4.2.11), which both sides hold instead of
/// certificates. Each side proves that it has the key. Connections have forward secrecy: recorded
/// traffic cannot be decrypted if the key leaks later.
///
/// The identity is sent in plaintext and only indicates which key to use.
package struct TLSSharedKey: Sendable {
    package static let secretByteCount = 32
    package static let identityBytesMax = 64

    let identity: [UInt8]
    let secret: [UInt8]

    /// The secret must be fully random. Never use a password.
    package init(identity: [UInt8], secret: [UInt8]) {
        invariant(
            secret.count == Self.secretByteCount && !identity.isEmpty
                && identity.count <= Self.identityBytesMax,
            "invalid shared key: \(secret.count)-byte secret, \(identity.count)-byte identity")
        self.identity = identity
        self.secret = secret
    }
}

/// Holds a context's pre-shared keys in memory that OpenSSL can refer to for the context's
/// lifetime.
final class TLSSharedKeys {
    private let keys: [TLSSharedKey]
    /// The first key's identity, which is sent in the ClientHello.
    private let identity: UnsafeMutableBufferPointer<UInt8>

    init(_ keys: [TLSSharedKey]) {
        self.keys = keys
        identity = .allocate(capacity: keys[0].identity.count)
        _ = identity.initialize(from: keys[0].identity)
    }

    deinit { identity.deallocate() }

    /// Creates the session object that represents a key. OpenSSL frees it.
    private static func session(_ key: TLSSharedKey, _ ssl: OpaquePointer?) -> OpaquePointer? {
        // TLS_AES_128_GCM_SHA256, whose hash the key is used with.
        guard let session = SSL_SESSION_new(), let cipher = SSL_CIPHER_find(ssl, [0x13, 0x01]),
            SSL_SESSION_set1_master_key(session, key.secret, key.secret.count) == 1,
            SSL_SESSION_set_cipher(session, cipher) == 1,
            SSL_SESSION_set_protocol_version(session, TLS1_3_VERSION) == 1
        else { return nil }
        return session
    }

    private static func keys(of ssl: OpaquePointer?) -> TLSSharedKeys? {
        SSL_CTX_get_ex_data(SSL_get_SSL_CTX(ssl), TLSCallbacks.contextIndex).flatMap {
            Unmanaged<TLSContext>.fromOpaque($0).takeUnretainedValue().sharedKeys
        }
    }

    /// The client callback, which offers the first key in the ClientHello.
    static let use:
        @convention(c) (
            OpaquePointer?, OpaquePointer?, UnsafeMutablePointer<UnsafePointer<UInt8>?>?,
            UnsafeMutablePointer<Int>?, UnsafeMutablePointer<OpaquePointer?>?
        ) -> Int32 = { ssl, _, identity, count, session in
            guard let keys = keys(of: ssl),
                let made = TLSSharedKeys.session(keys.keys[0], ssl)
            else { return 0 }
            identity?.pointee = UnsafePointer(keys.identity.baseAddress)
            count?.pointee = keys.identity.count
            session?.pointee = made
            return 1
        }

    /// The server callback, which looks up the key that a client offers. With an unknown key, the
    /// handshake fails because the server has no certificate to fall back on.
    static let find:
        @convention(c) (
            OpaquePointer?, UnsafePointer<UInt8>?, Int, UnsafeMutablePointer<OpaquePointer?>?
        ) -> Int32 = { ssl, identity, count, session in
            let wanted = UnsafeBufferPointer(start: identity, count: count)
            let key = keys(of: ssl)?.keys.first { $0.identity.elementsEqual(wanted) }
            session?.pointee = key.flatMap { TLSSharedKeys.session($0, ssl) }
            return 1
        }
}
