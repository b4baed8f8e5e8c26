import Base
import COpenSSL

/// The TLS configuration that a set of connections shares: certificates, trust and limits. It is
/// immutable. A reload creates a new context, and existing connections keep theirs until they
/// close. Only the CRLs are those of the listener's newest context.
///
/// ```
///   SSL_CTX 0   certificates of the first name; the default if SNI is absent or unknown
///   SSL_CTX 1   certificates of another name ...    selected by SNI during the handshake
/// ```
/// Safe to share between loops, because OpenSSL reference-counts its contexts and only reads them.
package final class TLSContext: @unchecked Sendable {
    /// One SSL_CTX per set of certificates that serves a name. A client context has exactly one.
    let contexts: [OpaquePointer]
    let names: TLSNameTable
    /// Length-prefixed application protocols in order of preference.
    let protocols: [UInt8]
    let ticketKeys: TLSTicketKeys?
    /// Pre-shared keys, used instead of certificates.
    let sharedKeys: TLSSharedKeys?
    /// Nil if client certificates are not requested.
    let trust: ClientTrust?
    /// See `TLSServerOptions.handshakesMax`.
    let handshakesMax: Int?
    let isCompact: Bool
    /// The size with which each connection starts.
    let recordSize: RecordSize
    let refusesUnknownNames: Bool
    let isServer: Bool
    /// Non-fatal problems to report to the operator, such as expired certificates.
    package let warnings: [String]
    /// When the certificates and revocation lists expire.
    package let expiries: [Expiry]

    /// The certificates of the CA file; empty if client certificates are not requested.
    package var clientAuthorities: [ListedAuthority] {
        trust?.authorities.entries.map(\.facts) ?? []
    }

    /// The expiry of one certificate or revocation list.
    package struct Expiry: Equatable, Sendable {
        package var path: String
        /// The kind of item that expires, as a word for use in messages.
        package var subject: String
        package var at: WallTime
        /// How many days before `at` the operator is first warned.
        package var noticeDays: Int
    }

    private init(
        contexts: [OpaquePointer], names: TLSNameTable, protocols: [String],
        ticketKeys: TLSTicketKeys?, refusesUnknownNames: Bool, isServer: Bool,
        warnings: [String], expiries: [Expiry], sharedKeys: TLSSharedKeys? = nil,
        trust: ClientTrust? = nil, handshakesMax: Int? = nil, isCompact: Bool = false,
        recordSize: RecordSize = .full
    ) {
        self.contexts = contexts
        self.names = names
        self.protocols = Self.encode(protocols)
        self.ticketKeys = ticketKeys
        self.refusesUnknownNames = refusesUnknownNames
        self.isServer = isServer
        self.warnings = warnings
        self.expiries = expiries
        self.sharedKeys = sharedKeys
        self.trust = trust
        self.handshakesMax = handshakesMax
        self.isCompact = isCompact && TakeoverProof.isAllowed()
        self.recordSize = recordSize
    }

    deinit {
        for context in contexts { SSL_CTX_free(context) }
    }

    /// Loads a listener's certificates and trust settings. Pass the same `ticketKeys` on a reload,
    /// because the keys outlive the context.
    package static func server(
        _ options: TLSServerOptions, ticketKeys: TLSTicketKeys
    ) throws(TLSError) -> TLSContext {
        guard !options.certificates.isEmpty else {
            throw TLSError(
                file: "", problem: "a TLS listener needs a certificate",
                remedy: "specify certificate and key files")
        }
        try checkProtocols(options.protocols)
        var loader = TLSLoader()
        do {
            let contexts = try loader.servers(options)
            let result = TLSContext(
                contexts: contexts, names: loader.names, protocols: options.protocols,
                ticketKeys: ticketKeys, refusesUnknownNames: options.refusesUnknownNames,
                isServer: true, warnings: loader.warnings, expiries: loader.expiries,
                trust: loader.trust, handshakesMax: options.handshakesMax,
                isCompact: options.isCompact, recordSize: options.recordSize)
            result.installCallbacks()
            return result
        } catch {
            loader.discard()
            throw error
        }
    }

    /// Loads the context for outgoing connections.
    package static func client(_ options: TLSClientOptions) throws(TLSError) -> TLSContext {
        try checkProtocols(options.protocols)
        var loader = TLSLoader()
        do {
            let context = try loader.client(options)
            return TLSContext(
                contexts: [context], names: TLSNameTable(), protocols: options.protocols,
                ticketKeys: nil, refusesUnknownNames: false, isServer: false,
                warnings: loader.warnings, expiries: [])
        } catch {
            loader.discard()
            throw error
        }
    }

    /// Creates a context that authenticates both sides with a pre-shared key instead of
    /// certificates. Outgoing connections use the first key. Incoming connections may use any of
    /// the keys, so that keys can be rotated while nodes are running.
    package static func sharing(
        _ keys: [TLSSharedKey], isServer: Bool
    ) throws(TLSError) -> TLSContext {
        guard !keys.isEmpty else {
            throw TLSError(file: "", problem: "no shared key is configured", remedy: "add one")
        }
        var loader = TLSLoader()
        do {
            let context = try loader.sharing(isServer: isServer)
            let result = TLSContext(
                contexts: [context], names: TLSNameTable(), protocols: [], ticketKeys: nil,
                refusesUnknownNames: false, isServer: isServer, warnings: [], expiries: [],
                sharedKeys: TLSSharedKeys(keys))
            // Not retained, for the reason given in `installCallbacks`.
            let me = Unmanaged.passUnretained(result).toOpaque()
            SSL_CTX_set_ex_data(context, TLSCallbacks.contextIndex, me)
            return result
        } catch {
            loader.discard()
            throw error
        }
    }

    private static func checkProtocols(_ protocols: [String]) throws(TLSError) {
        for name in protocols where name.isEmpty || name.utf8.count > 255 {
            throw TLSError(
                file: "", problem: "an ALPN protocol name must be 1 to 255 bytes long",
                remedy: "use a name such as mqtt")
        }
    }

    private static func encode(_ protocols: [String]) -> [UInt8] {
        protocols.flatMap { [UInt8($0.utf8.count)] + Array($0.utf8) }
    }

    private func installCallbacks() {
        // Not retained, because a session holds its `TLSContext` for as long as OpenSSL can call
        // back.
        let me = Unmanaged.passUnretained(self).toOpaque()
        for context in contexts {
            apus_tls_on_server_name(context, TLSCallbacks.serverName, me)
            apus_tls_on_ticket_key(context, TLSCallbacks.ticketKey)
            SSL_CTX_set_session_ticket_cb(
                context, TLSCallbacks.beginTicket, TLSCallbacks.acceptTicket, me)
            TLSSessionCache.install(in: context)
            SSL_CTX_set_ex_data(context, TLSCallbacks.contextIndex, me)
            if isCompact { SSL_CTX_set_keylog_callback(context, TakeoverProof.recordSecret) }
            if !protocols.isEmpty {
                SSL_CTX_set_alpn_select_cb(context, TLSCallbacks.selectProtocol, me)
            }
        }
    }
}
