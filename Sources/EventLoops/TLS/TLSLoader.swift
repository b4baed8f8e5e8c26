import Base
import COpenSSL

/// Builds OpenSSL contexts from files, and validates as much as possible before the first client
/// connects.
struct TLSLoader {
    private(set) var names = TLSNameTable()
    private(set) var warnings: [String] = []
    private(set) var expiries: [TLSContext.Expiry] = []
    private(set) var trust: ClientTrust?
    /// The contexts created so far. `discard` frees them if a later step fails.
    private var contexts: [OpaquePointer] = []

    mutating func discard() {
        for context in contexts { SSL_CTX_free(context) }
        contexts = []
    }

    // MARK: Servers

    /// Builds one context for each set of certificates that serves a name. The first context is the
    /// default.
    mutating func servers(_ options: TLSServerOptions) throws(TLSError) -> [OpaquePointer] {
        trust = try ClientTrust.load(options)
        var identities: [TLSIdentity] = []
        for files in options.certificates { identities.append(try TLSIdentity.load(files)) }
        warnings = identities.flatMap(\.warnings) + (trust?.review.warnings ?? [])
        expiries = identities.compactMap(\.expiry) + (trust?.review.expiries ?? [])
        for group in group(identities) {
            let context = try make(
                TLS_server_method(), options.minimumVersion, library: TicketDecoding.listenerLibrary
            )
            try TLSCiphers.install(options, in: context)
            try TLSGroups.install(options.groups, in: context)
            trust?.install(in: context)
            try install(group.map { identities[$0] }, in: context)
            setLimits(context, options)
            // A session is resumed only under the CAs and CRLs that it was verified against.
            SSL_CTX_set_session_id_context(context, trust?.digest ?? Digest.sha256([UInt8]()), 32)
        }
        return contexts
    }

    /// OpenSSL completes a certificate without a chain from the clients' CAs, and verifies the
    /// result, in every handshake. This does it once, unless a CA has several certificates, of
    /// which the date selects one.
    private func install(_ identities: [TLSIdentity], in context: OpaquePointer) throws(TLSError) {
        let isFixed = trust?.authorities.hasNamesakes != true
        if isFixed { apus_tls_set_mode(context, Int(SSL_MODE_NO_AUTO_CHAIN)) }
        for identity in identities {
            try identity.install(in: context)
            guard isFixed, !identity.hasChain else { continue }
            let flags = SSL_BUILD_CHAIN_FLAG_IGNORE_ERROR | SSL_BUILD_CHAIN_FLAG_CLEAR_ERROR
            SSL_CTX_ctrl(context, SSL_CTRL_BUILD_CERT_CHAIN, Int(flags), nil)
            ERR_clear_error()
        }
    }

    /// Assigns to each name the first certificate of every key type that lists the name, and adds
    /// the names to `names`. Returns the distinct groups, as indices into `identities`.
    private mutating func group(_ identities: [TLSIdentity]) -> [[Int]] {
        let listed = identities.map(\.names)
        var members: [String: [Int]] = [:]
        for (index, identity) in identities.enumerated() {
            for name in listed[index] {
                let types = members[name, default: []].map { identities[$0].keyType }
                if !types.contains(identity.keyType) { members[name, default: []].append(index) }
            }
        }
        var groups: [[Int]] = []
        for name in listed.joined() {
            let group = members[name, default: []]
            let index = groups.firstIndex(of: group) ?? groups.count
            if index == groups.count { groups.append(group) }
            names.add(name, index: index)
        }
        return groups
    }

    private mutating func make(
        _ method: OpaquePointer?, _ minimum: TLSVersion, library: OpaquePointer? = nil
    ) throws(TLSError) -> OpaquePointer {
        guard let context = SSL_CTX_new_ex(library, nil, method) else {
            throw Self.failure("cannot create a TLS context", "check openssl.cnf")
        }
        contexts.append(context)
        let modes =
            SSL_MODE_RELEASE_BUFFERS | SSL_MODE_ENABLE_PARTIAL_WRITE
            | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER | SSL_MODE_AUTO_RETRY
        apus_tls_set_mode(context, Int(modes))
        apus_tls_disable_session_cache(context)
        SSL_CTX_set_options(
            context, Self.noRenegotiation | Self.noCompression | Self.serverPreference)
        guard apus_tls_set_version_min(context, Self.number(minimum)) != 0 else {
            throw Self.failure(
                "OpenSSL does not support TLS \(minimum.rawValue)", "choose another version")
        }
        return context
    }

    // OpenSSL defines these as macros with casts, which Swift does not import.
    private static let noRenegotiation: UInt64 = 1 << 30
    private static let noCompression: UInt64 = 1 << 17
    private static let serverPreference: UInt64 = 1 << 22

    private static func number(_ version: TLSVersion) -> Int32 {
        switch version {
        case .v1_2: TLS1_2_VERSION
        case .v1_3: TLS1_3_VERSION
        }
    }

    private func setLimits(_ context: OpaquePointer, _ options: TLSServerOptions) {
        SSL_CTX_set_verify_depth(context, Int32(clamping: options.chainDepthMax))
        apus_tls_set_chain_bytes_max(context, options.chainBytesMax)
        // One ticket is enough for a device. By default, OpenSSL sends two.
        SSL_CTX_set_num_tickets(context, 1)
        SSL_CTX_set_timeout(context, Int(TLSTicketSecrets.ticketLifetime.components.seconds))
    }

    // MARK: Clients

    mutating func client(_ options: TLSClientOptions) throws(TLSError) -> OpaquePointer {
        let context = try make(TLS_client_method(), options.minimumVersion)
        if let groups = options.groups { try TLSGroups.install(groups, in: context) }
        if let maximum = options.maximumVersion {
            _ = apus_tls_set_version_max(context, Self.number(maximum))
        }
        if let certificate = options.certificate {
            let identity = try TLSIdentity.load(certificate)
            try identity.install(in: context)
            warnings = identity.warnings
        }
        if let authorities = options.authorities {
            let trusted = try TLSFile(
                authorities, remedy: "specify a PEM file with the server's CAs"
            ).certificates()
            for certificate in trusted {
                X509_STORE_add_cert(SSL_CTX_get_cert_store(context), certificate)
                X509_free(certificate)
            }
        } else {
            SSL_CTX_set_default_verify_paths(context)
        }
        SSL_CTX_set_verify(
            context, options.verifiesServer ? SSL_VERIFY_PEER : SSL_VERIFY_NONE, nil)
        let protocols = options.protocols.flatMap { [UInt8($0.utf8.count)] + Array($0.utf8) }
        if !protocols.isEmpty {
            SSL_CTX_set_alpn_protos(context, protocols, UInt32(protocols.count))
        }
        return context
    }

    // MARK: Shared keys

    /// Builds a context that has no certificate and trusts none, so that only a pre-shared key can
    /// authenticate a peer.
    mutating func sharing(isServer: Bool) throws(TLSError) -> OpaquePointer {
        let method = isServer ? TLS_server_method() : TLS_client_method()
        let context = try make(method, .v1_3)
        guard SSL_CTX_set_ciphersuites(context, "TLS_AES_128_GCM_SHA256") == 1 else {
            throw Self.failure(
                "OpenSSL does not support TLS_AES_128_GCM_SHA256", "check openssl.cnf")
        }
        if isServer {
            SSL_CTX_set_num_tickets(context, 0)
            SSL_CTX_set_psk_find_session_callback(context, TLSSharedKeys.find)
        } else {
            // A server without the key could present a certificate instead. Verification against
            // the empty trust store rejects it.
            SSL_CTX_set_verify(context, SSL_VERIFY_PEER, nil)
            SSL_CTX_set_psk_use_session_callback(context, TLSSharedKeys.use)
        }
        return context
    }

    // MARK: Errors

    static func failure(_ problem: String, _ remedy: String) -> TLSError {
        failure("", problem, remedy)
    }

    static func failure(_ file: String, _ problem: String, _ remedy: String) -> TLSError {
        ERR_clear_error()
        return TLSError(file: file, problem: problem, remedy: remedy)
    }

    static func opensslReason() -> String {
        guard let text = ERR_reason_error_string(ERR_peek_last_error()) else {
            return "rejected by OpenSSL"
        }
        return "rejected by OpenSSL: " + String(cString: text)
    }
}
