import Base
import COpenSSL

/// A secret that both sides have in place of certificates: an external pre-shared key of TLS 1.3
/// (RFC 8446, 4.2.11). Each proves that it has it; recorded traffic stays closed if it leaks later.
///
/// The identity is sent openly, and only says which key is meant.
package struct TLSSharedKey: Sendable {
    package static let secretByteCount = 32
    package static let identityBytesMax = 64

    let identity: [UInt8]
    let secret: [UInt8]

    /// The secret must be as unpredictable as it is long: never a password.
    package init(identity: [UInt8], secret: [UInt8]) {
        invariant(
            secret.count == Self.secretByteCount && !identity.isEmpty
                && identity.count <= Self.identityBytesMax,
            "invalid shared key: \(secret.count)-byte secret, \(identity.count)-byte identity")
        self.identity = identity
        self.secret = secret
    }
}

/// The keys of a context, where OpenSSL can refer to them for as long as the context lives.
final class TLSSharedKeys {
    private let keys: [TLSSharedKey]
    /// The first key's, for our own hello.
    private let identity: UnsafeMutableBufferPointer<UInt8>

    init(_ keys: [TLSSharedKey]) {
        self.keys = keys
        identity = .allocate(capacity: keys[0].identity.count)
        _ = identity.initialize(from: keys[0].identity)
    }

    deinit { identity.deallocate() }

    /// The session that stands for a key; OpenSSL frees it.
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

    /// Our hello names the first key.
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

    /// A client names a key: one that we have not ends the handshake, for want of a certificate.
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
