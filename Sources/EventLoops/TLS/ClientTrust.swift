import Base
import COpenSSL

/// Decides which client certificates a listener accepts: its CAs and their revocation lists (CRLs).
///
/// OpenSSL builds the chain and verifies its signatures. The dates and `RevocationIndex` then judge
/// that chain. `verify` is the one rule for a handshake, and for an open connection after a reload.
/// A resumed session relies on the `TicketDecision` of its full handshake.
///
/// Shared by all loops. Only the CRLs change: see `succeed`.
final class ClientTrust {
    /// Identifies the contents of the CA and CRL files, and the format of tickets.
    let digest: [UInt8]
    let authorities: AuthorityFile
    let review: RevocationReview

    private let isRequired: Bool
    /// The `authorities` that are not self-signed.
    private let intermediates: [OpaquePointer]
    private let dates: TrustDates
    /// The listener's latest CRLs, and the `digest` of the object that has loaded them.
    private var revocations: Guarded<(index: RevocationIndex, digest: [UInt8])>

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
        let mode = Array(options.clientCertificates.rawValue.utf8)
        var digest = Digest.sha256([TicketDecision.format] + mode + file.bytes)
        var lists: [RevocationList] = []
        for path in options.revocationLists {
            let file = try TLSFile(path, remedy: "specify a PEM CRL issued by the clients' CA")
            digest = Digest.sha256(digest + file.bytes)
            lists += try RevocationList.all(in: file)
        }
        let index = RevocationIndex(lists, authorities)
        review = try RevocationReview(index, authorities)
        revocations = Guarded((index, digest))
        dates = TrustDates(authorities.certificates, lists)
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
        fresh.index.prepare(after: outdated.index)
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
                // Read first, so that a date that passes during the verification ends the ticket.
                let now = TrustDates.now
                let verdict = trust.verify(verification, checksTime: true)
                if verdict == .accepted { return trust.saveDecision(verification, now) ? 1 : 0 }
                RefusedCertificate.record(verification, hasTrustedChain: verdict == .invalid)
                return 0
            }, Unmanaged.passUnretained(self).toOpaque())
    }

    /// Saves the `TicketDecision` of a verified handshake. Returns false if memory runs out.
    private func saveDecision(_ verification: OpaquePointer, _ now: UInt32) -> Bool {
        let chain = OpenSSLStack.elements(of: X509_STORE_CTX_get0_chain(verification))
        let sent = OpenSSLStack.elements(of: X509_STORE_CTX_get0_untrusted(verification))
        let issuers = Self.issuers(in: chain).map { ($0, index: authorities.index(of: $0)) }
        let unlisted = issuers.filter { $0.index == nil }.map(\.0)
        let slot = SSL_get_ex_data_X509_STORE_CTX_idx()
        guard let connection = OpaquePointer(X509_STORE_CTX_get_ex_data(verification, slot)),
            let kept = IntermediateChain.encode(
                unlisted, SentAuthorities(sent, among: intermediates))
        else { return false }
        // After a reload, other CRLs have decided than those to which `digest` binds the ticket.
        let hasOwnLists = revocations.withLock { $0.digest } == digest
        let decision = TicketDecision(
            period: hasOwnLists ? dates.period(around: now, chain: chain, sent: sent) : 0..<0,
            authorities: issuers.map { $0.index.map { UInt32($0) } ?? TicketDecision.unlisted },
            chain: kept)
        guard let size = decision.store(in: SSL_get_session(connection)) else { return false }
        TicketSize.limit(connection, certificateBytes: Int(i2d_X509(chain.first, nil)) + size)
        return true
    }

    /// The CAs of a verified chain. A self-signed certificate in the CA file is its own CA.
    private static func issuers(in chain: [OpaquePointer]) -> ArraySlice<OpaquePointer> {
        chain.dropFirst(chain.count > 1 ? 1 : 0)
    }

    /// The CAs that a client has sent, and that `saveDecision` has left out of its session.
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

    /// Whether the decision about a saved session's certificate still holds. OpenSSL then checks
    /// that it was made under the same `digest`.
    func mayResume(_ session: OpaquePointer?) -> Bool {
        guard SSL_SESSION_get0_peer(session) != nil else { return true }
        return TicketDecision(session: session)?.period.contains(TrustDates.now) ?? false
    }

    /// Verifies a certificate from an earlier handshake again, whatever the dates. Returns the
    /// reason if it is now rejected, or nil if it is accepted.
    func refusal(of certificate: OpaquePointer, _ chain: IntermediateChain) -> String? {
        let outcome = withVerification(of: certificate, chain) { verification -> Int32? in
            verify(verification, checksTime: false) == .accepted
                ? nil : X509_STORE_CTX_get_error(verification)
        }
        guard let outcome else { return "out of memory" }
        guard let error = outcome else { return nil }
        return X509_verify_cert_error_string(Int(error)).map { String(cString: $0) }
            ?? "not verified"
    }

    /// All fingerprints of each CA in the verified chain of a connection, nearest first.
    func authorities(of connection: OpaquePointer) -> [[UInt8]] {
        guard SSL_session_reused(connection) == 1 else {
            let chain = OpenSSLStack.elements(of: SSL_get0_verified_chain(connection))
            return Self.issuers(in: chain).flatMap(authorities.fingerprints)
        }
        guard let decision = TicketDecision(session: SSL_get_session(connection)) else { return [] }
        let kept = decision.chain.withUnsafeBytes { IntermediateChain(encoded: $0) }
        defer { withExtendedLifetime(kept) {} }
        var unlisted = OpenSSLStack.elements(of: kept.stack)[...]
        let listed = authorities.certificates
        let issuers = decision.authorities.compactMap {
            $0 < listed.count ? listed[Int($0)] : unlisted.popFirst()
        }
        // A part of the chain could select the tenant of another CA.
        guard issuers.count == decision.authorities.count else { return [] }
        return issuers.flatMap(authorities.fingerprints)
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
        let index = revocations.withLock { $0.index }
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
