import COpenSSL

/// Sets the ciphers of a listener.
///
/// A list that neither the listener's options nor the system's OpenSSL configuration has changed
/// begins with AES-128-GCM, whose handshakes hash with SHA-256 instead of the slower SHA-384.
enum TLSCiphers {
    private static let preferredCiphers = "ECDHE+AESGCM+AES128"
    private static let preferredSuite: Substring = "TLS_AES_128_GCM_SHA256"

    static func install(_ options: TLSServerOptions, in context: OpaquePointer) throws(TLSError) {
        let defaults = try reorderedDefaults(of: context)
        if let ciphers = options.ciphers ?? defaults.ciphers,
            SSL_CTX_set_cipher_list(context, ciphers) != 1
        {
            throw TLSLoader.failure("no known cipher in \"\(ciphers)\"", "see `openssl ciphers -v`")
        }
        if let suites = options.cipherSuites ?? defaults.suites,
            SSL_CTX_set_ciphersuites(context, suites) != 1
        {
            throw TLSLoader.failure(
                "unknown cipher suite in \"\(suites)\"", "see `openssl ciphers -v -tls1_3`")
        }
    }

    /// OpenSSL's built-in lists for TLS 1.2 and 1.3 in the preferred order. Each is nil if the
    /// system's configuration has given the new `context` another list.
    private static func reorderedDefaults(
        of context: OpaquePointer
    ) throws(TLSError) -> (ciphers: String?, suites: String?) {
        guard let probe = SSL_new(context) else {
            throw TLSLoader.failure("cannot create a TLS session", "free memory")
        }
        defer {
            SSL_free(probe)
            ERR_clear_error()
        }
        let ciphers = String(cString: OSSL_default_cipher_list())
        let suites = String(cString: OSSL_default_ciphersuites())
        let configured = lists(of: probe)
        guard SSL_set_ciphersuites(probe, suites) == 1, SSL_set_cipher_list(probe, ciphers) == 1
        else { return (nil, nil) }
        let builtIn = lists(of: probe)
        let ordered =
            [preferredSuite] + suites.split(separator: ":").filter { $0 != preferredSuite }
        return (
            configured.ciphers == builtIn.ciphers ? preferredCiphers + ":" + ciphers : nil,
            configured.suites == builtIn.suites ? ordered.joined(separator: ":") : nil
        )
    }

    private static func lists(of session: OpaquePointer) -> (ciphers: [UInt32], suites: [UInt32]) {
        let all = OpenSSLStack.elements(of: SSL_get_ciphers(session))
        func ids(areSuites: Bool) -> [UInt32] {
            all.filter { (SSL_CIPHER_get_kx_nid($0) == NID_kx_any) == areSuites }
                .map { SSL_CIPHER_get_id($0) }
        }
        return (ids(areSuites: false), ids(areSuites: true))
    }
}
