import COpenSSL

/// Sets the key exchange groups of a listener.
///
/// By default, a listener uses the groups of the system's OpenSSL configuration, so that a crypto
/// policy and new groups apply, but not the finite-field groups. Those take many times longer than
/// any elliptic curve, and the client chooses the group.
enum TLSGroups {
    private typealias SecurityCallback =
        @convention(c) (
            OpaquePointer?, OpaquePointer?, Int32, Int32, Int32, UnsafeMutableRawPointer?,
            UnsafeMutableRawPointer?
        ) -> Int32

    /// `groups` is a list in OpenSSL's notation, or nil for the default.
    static func install(_ groups: String?, in context: OpaquePointer) throws(TLSError) {
        guard let groups else {
            // OpenSSL cannot return its configured list, so the list is filtered during handshakes.
            return SSL_CTX_set_security_callback(context, excludeFiniteFields)
        }
        var text = groups.utf8CString
        let result = text.withUnsafeMutableBytes {
            SSL_CTX_ctrl(context, SSL_CTRL_SET_GROUPS_LIST, 0, $0.baseAddress)
        }
        guard result == 1 else {
            throw TLSLoader.failure(
                "unknown or repeated key exchange group in \"\(groups)\"",
                "use names such as X25519, P-256 and P-384")
        }
    }

    /// OpenSSL's own callback, which enforces the security level.
    private static let standard: SecurityCallback? = {
        guard let context = SSL_CTX_new(TLS_server_method()) else { return nil }
        defer { SSL_CTX_free(context) }
        return SSL_CTX_get_security_callback(context)
    }()

    private static let excludeFiniteFields: SecurityCallback = {
        session, context, operation, bits, id, subject, argument in
        let isGroup = UInt32(bitPattern: operation) & SSL_SECOP_OTHER_TYPE == SSL_SECOP_OTHER_CURVE
        if isGroup, (NID_ffdhe2048...NID_ffdhe8192).contains(id) { return 0 }
        return standard?(session, context, operation, bits, id, subject, argument) ?? 0
    }
}
