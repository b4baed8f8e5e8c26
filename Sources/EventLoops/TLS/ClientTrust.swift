import Base
import COpenSSL

/// Decides which client certificates a listener accepts: its CAs and their revocation lists (CRLs).
///
/// OpenSSL builds the chain and verifies its signatures. The dates and `RevocationIndex` then judge
/// that chain. `verify` is the one rule for a handshake, for the resumption of a session, and for
/// an open connection after a reload.
///
/// Shared by all loops. Only the CRLs change: see `succeed`.
final class ClientTrust {
    /// Identifies the contents of the CA and CRL files.
    let digest: [UInt8]
    let authorities: AuthorityFile
    let review: RevocationReview

    private let isRequired: Bool
    /// The `authorities` that are not self-signed.
    private let intermediates: [OpaquePointer]
    /// The listener's latest CRLs.
    private var revocations: Guarded<RevocationIndex>

    /// The maximum size of the CA names in a certificate request. TLS allows 64 KiB, but small
    /// clients cannot read a handshake message that exceeds one record of 16 KiB.
    private static let announcedBytesMax = 15 * 1024

    // MARK: Loading

    /// Returns nil if the listener does not request client certificates.
    static func load(_ options: TLSServerOptions) throws(TLSError) -> ClientTrust? {
        guard let path = try authoritiesPath(options) else { return nil }
        return try ClientTrust(path, options)
    }

    private init(_ path: String, _ options: TLSServerOptions) throws(TLSError) {
        defer { ERR_clear_error() }
        let file = try TLSFile(path, remedy: "specify a PEM file with the clients' CAs")
        let authorities = try AuthorityFile(file)
        var digest = Digest.sha256(Array(options.clientCertificates.rawValue.utf8) + file.bytes)
        var lists: [RevocationList] = []
        for path in options.revocationLists {
            let file = try TLSFile(path, remedy: "specify a PEM CRL issued by the clients' CA")
            digest = Digest.sha256(digest + file.bytes)
            lists += try RevocationList.all(in: file)
        }
        let index = RevocationIndex(lists, authorities)
        review = try RevocationReview(index, authorities)
        revocations = Guarded(index)
        self.authorities = authorities
        self.digest = digest
        isRequired = options.clientCertificates == .required
        intermediates = authorities.certificates.filter { X509_check_issued($0, $0) != X509_V_OK }
    }

    /// Replaces the CRLs of the listener's earlier contexts with this one's. Open connections keep
    /// those contexts alive, so each reload would otherwise leave its lists in memory, until a loop
    /// has to free them. Call it before any loop uses this object.
    func succeed(_ former: ClientTrust) {
        let (fresh, outdated) = (revocations.withLock { $0 }, former.revocations.withLock { $0 })
        fresh.prepare(after: outdated)
        revocations = former.revocations
        // Freeing a large list takes milliseconds, so it must not happen under the lock.
        withExtendedLifetime(outdated) { revocations.withLock { $0 = fresh } }
    }

    private static func authoritiesPath(_ options: TLSServerOptions) throws(TLSError) -> String? {
        guard options.clientCertificates != .none else {
            guard options.clientAuthorities == nil, options.revocationLists.isEmpty else {
                throw TLSLoader.failure(
                    "client CAs or CRLs are configured, but client certificates are disabled",
                    "set clientCertificate to optional or required")
            }
            return nil
        }
        guard let path = options.clientAuthorities else {
            throw TLSLoader.failure(
                "client certificates are enabled, but no CA is configured to verify them",
                "specify a PEM file with the clients' CAs")
        }
        return path
    }

    /// The caller keeps this object alive for as long as `context` is used.
    func install(in context: OpaquePointer) {
        let mode = isRequired ? SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT : SSL_VERIFY_PEER
        SSL_CTX_set_verify(context, mode, nil)
        SSL_CTX_set1_cert_store(context, authorities.store)
        announceAuthorities(in: context)
        SSL_CTX_set_cert_verify_callback(
            context,
            { verification, argument in
                guard let verification, let argument else { return 0 }
                let trust = Unmanaged<ClientTrust>.fromOpaque(argument).takeUnretainedValue()
                let verdict = trust.verify(verification, checksTime: true)
                if verdict == .accepted { return trust.prepareResumption(verification) ? 1 : 0 }
                RefusedCertificate.record(verification, hasTrustedChain: verdict == .invalid)
                return 0
            }, Unmanaged.passUnretained(self).toOpaque())
    }

    /// Saves in the session of a verified handshake what `mayResume` needs. Returns false if memory
    /// runs out.
    private func prepareResumption(_ verification: OpaquePointer) -> Bool {
        let chain = OpenSSLStack.elements(of: X509_STORE_CTX_get0_chain(verification))
        let unlisted = chain.dropFirst().dropLast().filter { certificate in
            !authorities.certificates.contains { X509_cmp($0, certificate) == 0 }
        }
        let sent = SentAuthorities(
            OpenSSLStack.elements(of: X509_STORE_CTX_get0_untrusted(verification)),
            among: intermediates)
        let index = SSL_get_ex_data_X509_STORE_CTX_idx()
        guard let connection = OpaquePointer(X509_STORE_CTX_get_ex_data(verification, index)),
            let chainBytes = IntermediateChain.store(unlisted, sent, in: connection)
        else { return false }
        TicketSize.limit(connection, certificateBytes: Int(i2d_X509(chain.first, nil)) + chainBytes)
        return true
    }

    /// The CAs that a client has sent, and that `prepareResumption` has left out of its session.
    func omitted(from chain: IntermediateChain) -> [OpaquePointer] {
        chain.sent?.select(from: intermediates) ?? intermediates
    }

    /// Lists all CAs or none. Without a list, a client may send any certificate. With a part of
    /// the list, the clients of the other CAs would send none.
    private func announceAuthorities(in context: OpaquePointer) {
        let all = authorities.certificates
        let sizes = all.map { 2 + Int(i2d_X509_NAME(X509_get_subject_name($0), nil)) }
        guard sizes.reduce(0, +) <= Self.announcedBytesMax else { return }
        for authority in all { SSL_CTX_add_client_CA(context, authority) }
    }

    // MARK: Verifying

    /// Whether a saved session's certificate is still valid. OpenSSL does not check that.
    func mayResume(_ session: OpaquePointer?) -> Bool {
        guard let peer = SSL_SESSION_get0_peer(session) else { return true }
        return refusal(of: peer, IntermediateChain(session: session), checksTime: true) == nil
    }

    /// Verifies a certificate from an earlier handshake again. Returns the reason if it is now
    /// rejected, or nil if it is accepted.
    func refusal(
        of certificate: OpaquePointer, _ chain: IntermediateChain, checksTime: Bool
    ) -> String? {
        let outcome = withVerification(of: certificate, chain) { verification -> Int32? in
            verify(verification, checksTime: checksTime) == .accepted
                ? nil : X509_STORE_CTX_get_error(verification)
        }
        guard let outcome else { return "out of memory" }
        guard let error = outcome else { return nil }
        return X509_verify_cert_error_string(Int(error)).map { String(cString: $0) }
            ?? "not verified"
    }

    /// All fingerprints of each CA in the verified chain of a connection, nearest first. A resumed
    /// session has no such chain, so it is built again.
    func authorities(of connection: OpaquePointer) -> [[UInt8]] {
        func fingerprints(_ stack: OpaquePointer?) -> [[UInt8]] {
            let chain = OpenSSLStack.elements(of: stack)
            // A self-signed certificate in the CA file is its own CA.
            return chain.dropFirst(chain.count > 1 ? 1 : 0).flatMap(authorities.fingerprints)
        }
        guard let own = SSL_get0_peer_certificate(connection) else { return [] }
        guard SSL_session_reused(connection) == 1 else {
            return fingerprints(SSL_get0_verified_chain(connection))
        }
        return withVerification(of: own, IntermediateChain(connection: connection)) {
            Self.buildChain($0) ? fingerprints(X509_STORE_CTX_get0_chain($0)) : []
        } ?? []
    }

    /// Calls `body` with a verification that has not run yet. Returns nil if memory runs out.
    private func withVerification<Result>(
        of certificate: OpaquePointer, _ chain: IntermediateChain, _ body: (OpaquePointer) -> Result
    ) -> Result? {
        guard let verification = X509_STORE_CTX_new() else { return nil }
        defer {
            X509_STORE_CTX_free(verification)
            ERR_clear_error()
        }
        guard X509_STORE_CTX_init(verification, authorities.store, certificate, chain.stack) == 1,
            X509_STORE_CTX_set_default(verification, "ssl_client") == 1
        else { return nil }
        return withExtendedLifetime(chain) { body(verification) }
    }

    private enum Verdict {
        case accepted
        /// None of the CAs has issued the certificate.
        case untrusted
        /// A date or a CRL refuses the chain.
        case invalid
    }

    /// Leaves the reason for a refusal in `verification`.
    private func verify(_ verification: OpaquePointer, checksTime: Bool) -> Verdict {
        guard Self.buildChain(verification) else { return .untrusted }
        let chain = OpenSSLStack.elements(of: X509_STORE_CTX_get0_chain(verification))
        let dateError = checksTime ? chain.compactMap(Self.dateError).first : nil
        let index = revocations.withLock { $0 }
        guard let error = dateError ?? index.error(of: chain, checksTime: checksTime) else {
            return .accepted
        }
        X509_STORE_CTX_set_error(verification, error)
        return .invalid
    }

    /// Whether the certificate leads to a trusted CA, whatever the dates. With
    /// `X509_V_FLAG_NO_CHECK_TIME`, OpenSSL would no longer prefer a CA's valid certificate to its
    /// expired one, and would build another chain than the handshake has built.
    private static func buildChain(_ verification: OpaquePointer) -> Bool {
        X509_STORE_CTX_set_verify_cb(verification) { isValid, verification in
            let error = X509_STORE_CTX_get_error(verification)
            guard error == X509_V_ERR_CERT_HAS_EXPIRED || error == X509_V_ERR_CERT_NOT_YET_VALID
            else { return isValid }
            X509_STORE_CTX_set_error(verification, X509_V_OK)
            return 1
        }
        return X509_verify_cert(verification) == 1
    }

    private static func dateError(of certificate: OpaquePointer) -> Int32? {
        if X509_cmp_current_time(X509_get0_notAfter(certificate)) < 0 {
            return X509_V_ERR_CERT_HAS_EXPIRED
        }
        let isEarly = X509_cmp_current_time(X509_get0_notBefore(certificate)) > 0
        return isEarly ? X509_V_ERR_CERT_NOT_YET_VALID : nil
    }
}
