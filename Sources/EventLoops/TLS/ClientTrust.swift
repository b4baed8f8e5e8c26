import Base
import COpenSSL

/// Decides which client certificates a listener accepts: its CAs and their revocation lists (CRLs).
///
/// ```
///  root CA --- its CRL may revoke ---> issuing CA --- its CRL may revoke ---> client
///              optional                               required once any CRL is given
/// ```
/// Immutable, and shared by all loops. One rule applies to a handshake, to the resumption of a
/// session, and to an open connection after a reload.
final class ClientTrust {
    /// Identifies the contents of the CA and CRL files.
    private(set) var digest: [UInt8] = []
    private(set) var warnings: [String] = []
    private(set) var expiries: [TLSContext.Expiry] = []

    private let store: OpaquePointer
    private let isRequired: Bool
    private var authorities: [OpaquePointer] = []
    /// The `authorities` that are not self-signed.
    private var intermediates: [OpaquePointer] = []
    private var lists: [OpaquePointer] = []

    /// Days before a CRL's `nextUpdate` from which its expiry is reported.
    private static let listNoticeDays = 7
    /// The maximum size of the CA names in a certificate request. TLS allows 64 KiB, but small
    /// clients cannot read a handshake message that exceeds one record of 16 KiB.
    private static let announcedBytesMax = 15 * 1024

    private init(store: OpaquePointer, isRequired: Bool) {
        self.store = store
        self.isRequired = isRequired
    }

    deinit {
        for authority in authorities { X509_free(authority) }
        for list in lists { X509_CRL_free(list) }
        X509_STORE_free(store)
    }

    // MARK: Loading

    /// Returns nil if the listener does not request client certificates.
    static func load(_ options: TLSServerOptions) throws(TLSError) -> ClientTrust? {
        guard let path = try authoritiesPath(options) else { return nil }
        guard let store = X509_STORE_new() else {
            throw TLSLoader.failure("cannot create an OpenSSL certificate store", "free memory")
        }
        let trust = ClientTrust(store: store, isRequired: options.clientCertificates == .required)
        trust.digest = Array(options.clientCertificates.rawValue.utf8)
        try trust.addAuthorities(path)
        for path in options.revocationLists { try trust.addLists(path) }
        return trust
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

    private func addAuthorities(_ path: String) throws(TLSError) {
        let file = try TLSFile(path, remedy: "specify a PEM file with the clients' CAs")
        digest = Digest.sha256(digest + file.bytes)
        authorities = try file.certificates()
        intermediates = authorities.filter { X509_check_issued($0, $0) != X509_V_OK }
        for authority in authorities {
            // `X509_V_FLAG_PARTIAL_CHAIN` would end every chain at its lowest CA in the file, and
            // the CAs above that one could no longer be revoked.
            if X509_check_ca(authority) != 0, !hasIssuerInFile(authority) {
                X509_add1_trust_object(authority, OBJ_nid2obj(NID_client_auth))
            }
            X509_STORE_add_cert(store, authority)
        }
    }

    /// A self-signed certificate is its own issuer.
    private func hasIssuerInFile(_ authority: OpaquePointer) -> Bool {
        X509_check_issued(authority, authority) == X509_V_OK
            || authorities.contains { X509_check_issued($0, authority) == X509_V_OK }
    }

    private func addLists(_ path: String) throws(TLSError) {
        let file = try TLSFile(path, remedy: "specify a PEM CRL issued by the clients' CA")
        digest = Digest.sha256(digest + file.bytes)
        let added = try file.revocationLists()
        lists += added
        for list in added {
            X509_STORE_add_crl(store, list)
            checkDates(of: list, path)
        }
        X509_STORE_set_flags(store, UInt(X509_V_FLAG_CRL_CHECK | X509_V_FLAG_CRL_CHECK_ALL))
    }

    private func checkDates(of list: OpaquePointer, _ path: String) {
        let effect = "so all clients of its CA are refused"
        if X509_cmp_current_time(X509_CRL_get0_lastUpdate(list)) > 0 {
            warnings.append("\(path): the CRL is not valid yet, \(effect); check the clock")
        }
        guard let end = X509_CRL_get0_nextUpdate(list) else { return }
        if X509_cmp_current_time(end) < 0 {
            warnings.append("\(path): the CRL has expired, \(effect); renew it and reload")
        }
        guard let time = WallTime(end) else { return }
        expiries.append(
            TLSContext.Expiry(
                path: path, subject: "CRL", at: time, noticeDays: Self.listNoticeDays))
    }

    /// The caller keeps this object alive for as long as `context` is used.
    func install(in context: OpaquePointer) {
        let mode = isRequired ? SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT : SSL_VERIFY_PEER
        SSL_CTX_set_verify(context, mode, nil)
        X509_STORE_up_ref(store)
        SSL_CTX_set_cert_store(context, store)
        announceAuthorities(in: context)
        SSL_CTX_set_cert_verify_callback(
            context,
            { verification, argument in
                guard let verification, let argument else { return 0 }
                let trust = Unmanaged<ClientTrust>.fromOpaque(argument).takeUnretainedValue()
                if trust.verify(verification, checksTime: true) {
                    return trust.prepareResumption(verification) ? 1 : 0
                }
                RefusedCertificate.record(
                    verification, hasTrustedChain: trust.hasTrustedChain(verification))
                return 0
            }, Unmanaged.passUnretained(self).toOpaque())
    }

    /// Saves in the session of a verified handshake what `mayResume` needs. Returns false if memory
    /// runs out.
    private func prepareResumption(_ verification: OpaquePointer) -> Bool {
        let chain = IntermediateChain.certificates(in: X509_STORE_CTX_get0_chain(verification))
        let unlisted = chain.dropFirst().dropLast().filter { certificate in
            !authorities.contains { X509_cmp($0, certificate) == 0 }
        }
        let sent = SentAuthorities(
            IntermediateChain.certificates(in: X509_STORE_CTX_get0_untrusted(verification)),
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
        let sizes = authorities.map { 2 + Int(i2d_X509_NAME(X509_get_subject_name($0), nil)) }
        guard sizes.reduce(0, +) <= Self.announcedBytesMax else { return }
        for authority in authorities { SSL_CTX_add_client_CA(context, authority) }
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
        let outcome = withVerification(of: certificate, chain, checksTime: checksTime) {
            (isAccepted: $1, error: Int(X509_STORE_CTX_get_error($0)))
        }
        guard let outcome else { return "out of memory" }
        if outcome.isAccepted { return nil }
        return X509_verify_cert_error_string(outcome.error).map { String(cString: $0) }
            ?? "not verified"
    }

    /// The fingerprints of each CA in the verified chain of a connection, nearest first. A resumed
    /// session has no such chain, so its certificate is verified again.
    func authorities(of connection: OpaquePointer) -> [[UInt8]] {
        func fingerprints(_ stack: OpaquePointer?) -> [[UInt8]] {
            let chain = IntermediateChain.certificates(in: stack)
            // A self-signed certificate in the CA file is its own CA.
            return chain.dropFirst(chain.count > 1 ? 1 : 0).compactMap(PeerCertificate.der)
                .flatMap(CertificateFingerprints.all)
        }
        guard let own = SSL_get0_peer_certificate(connection) else { return [] }
        guard SSL_session_reused(connection) == 1 else {
            return fingerprints(SSL_get0_verified_chain(connection))
        }
        return withVerification(
            of: own, IntermediateChain(connection: connection), checksTime: false
        ) {
            $1 ? fingerprints(X509_STORE_CTX_get0_chain($0)) : []
        } ?? []
    }

    /// Calls `body` with the verification and its outcome. Returns nil if memory runs out.
    private func withVerification<Result>(
        of certificate: OpaquePointer, _ chain: IntermediateChain, checksTime: Bool,
        _ body: (OpaquePointer, _ isAccepted: Bool) -> Result
    ) -> Result? {
        guard let verification = X509_STORE_CTX_new() else { return nil }
        defer {
            X509_STORE_CTX_free(verification)
            ERR_clear_error()
        }
        guard X509_STORE_CTX_init(verification, store, certificate, chain.stack) == 1,
            X509_STORE_CTX_set_default(verification, "ssl_client") == 1
        else { return nil }
        if !checksTime { X509_STORE_CTX_set_flags(verification, UInt(X509_V_FLAG_NO_CHECK_TIME)) }
        return withExtendedLifetime(chain) {
            body(verification, verify(verification, checksTime: checksTime))
        }
    }

    /// Whether one of the CAs has issued the certificate of a failed verification. OpenSSL stops at
    /// a revocation or a date before it has checked all signatures, so its error does not tell.
    private func hasTrustedChain(_ failed: OpaquePointer) -> Bool {
        guard let verification = X509_STORE_CTX_new() else { return false }
        ERR_set_mark()
        defer {
            X509_STORE_CTX_free(verification)
            ERR_pop_to_mark()
        }
        let (leaf, sent) = (X509_STORE_CTX_get0_cert(failed), X509_STORE_CTX_get0_untrusted(failed))
        guard X509_STORE_CTX_init(verification, store, leaf, sent) == 1,
            X509_STORE_CTX_set_default(verification, "ssl_client") == 1
        else { return false }
        X509_STORE_CTX_set_flags(verification, UInt(X509_V_FLAG_NO_CHECK_TIME))
        X509_VERIFY_PARAM_clear_flags(
            X509_STORE_CTX_get0_param(verification),
            UInt(X509_V_FLAG_CRL_CHECK | X509_V_FLAG_CRL_CHECK_ALL))
        return X509_verify_cert(verification) == 1
    }

    private func verify(_ verification: OpaquePointer, checksTime: Bool) -> Bool {
        X509_STORE_CTX_set_verify_cb(verification) { isValid, verification in
            guard isValid == 0, ClientTrust.isTolerated(verification) else { return isValid }
            X509_STORE_CTX_set_error(verification, X509_V_OK)
            // Clear the tolerated error, or it would be reported as the reason for a later failure.
            ERR_clear_error()
            return 1
        }
        guard X509_verify_cert(verification) == 1 else { return false }
        let chain = IntermediateChain.certificates(in: X509_STORE_CTX_get0_chain(verification))
        guard let anchor = chain.last, let error = error(ofAnchor: anchor, checksTime: checksTime)
        else { return true }
        X509_STORE_CTX_set_error(verification, error)
        return false
    }

    /// Whether the current error only means that the CRL covering a CA certificate is unavailable
    /// or cannot be verified.
    private static func isTolerated(_ verification: OpaquePointer?) -> Bool {
        let depth = X509_STORE_CTX_get_error_depth(verification)
        let error = X509_STORE_CTX_get_error(verification)
        // Only the CA that issued the client's own certificate needs a CRL.
        guard depth > 0 else { return false }
        if error == X509_V_ERR_UNABLE_TO_GET_CRL { return true }
        // If the anchor is an intermediate CA, the key that signed the CRL covering it is not in
        // the file.
        let chain = IntermediateChain.certificates(in: X509_STORE_CTX_get0_chain(verification))
        let signerErrors = [X509_V_ERR_UNABLE_TO_GET_CRL_ISSUER, X509_V_ERR_CRL_SIGNATURE_FAILURE]
        return Int(depth) == chain.count - 1 && signerErrors.contains(error)
            && X509_check_issued(chain.last, chain.last) != X509_V_OK
    }

    /// OpenSSL checks neither the dates nor the revocation of an anchor that is not self-signed.
    private func error(ofAnchor anchor: OpaquePointer, checksTime: Bool) -> Int32? {
        if lists.contains(where: { X509_CRL_get0_by_cert($0, nil, anchor) == 1 }) {
            return X509_V_ERR_CERT_REVOKED
        }
        guard checksTime else { return nil }
        if X509_cmp_current_time(X509_get0_notAfter(anchor)) < 0 {
            return X509_V_ERR_CERT_HAS_EXPIRED
        }
        let isEarly = X509_cmp_current_time(X509_get0_notBefore(anchor)) > 0
        return isEarly ? X509_V_ERR_CERT_NOT_YET_VALID : nil
    }
}
