import Base
import COpenSSL

/// A listener's CRLs by the CA whose key has signed them. OpenSSL's own check is not used, because
/// it chooses one list by name, and verifies that list again for each certificate.
///
/// ```
///  root CA --- its CRL may revoke ---> issuing CA --- its CRL may revoke ---> client
///              optional                               required once any CRL is given
/// ```
/// The lists of the CAs in the CA file are verified when they are loaded. The others are verified
/// when a client first presents a trusted CA with their issuer's name. Shared by all loops.
final class RevocationIndex: Sendable {
    /// A CA that clients send, and that the CA file lacks.
    private struct SentIssuer {
        let der: [UInt8]
        let lists: IssuerLists
    }

    /// The most `SentIssuer`s. A CA can make any number of them, so a full table starts again.
    private static let sentIssuersMax = 1_024

    /// Has an entry for every CA of the CA file, unless there is no list at all.
    let listed: [AuthorityIdentity: IssuerLists]
    /// The lists that no CA of the CA file has signed, by the hash of their issuer's name.
    let unlisted: [UInt: [RevocationList]]
    private let sentIssuers = Guarded<[AuthorityIdentity: SentIssuer]>([:])

    init(_ lists: [RevocationList], _ authorities: AuthorityFile) {
        var listed: [AuthorityIdentity: IssuerLists] = [:]
        var unlisted: [UInt: [RevocationList]] = [:]
        for entry in authorities.entries where !lists.isEmpty {
            listed[entry.facts.identity] = IssuerLists()
        }
        for list in lists {
            var namesakes = authorities.entries(withSubjectHash: list.issuerHash)
            // The key identifier spares most verifications if many CAs have one name.
            _ = namesakes.partition {
                RevocationList.bytes(X509_get0_subject_key_id($0.certificate)) != list.keyID
            }
            if let signer = namesakes.first(where: { list.isSigned(by: $0.certificate) }) {
                listed[signer.facts.identity]?.all.append(list)
            } else {
                unlisted[list.issuerHash, default: []].append(list)
            }
        }
        self.listed = listed
        self.unlisted = unlisted
    }

    /// Verifies the lists of the CAs that clients have sent so far, so that no loop has to.
    func prepare(after former: RevocationIndex) {
        for issuer in former.sentIssuers.withLock({ $0.values }) where !issuer.lists.all.isEmpty {
            let parsed = issuer.der.withUnsafeBytes { IntermediateChain(encoded: $0) }
            for certificate in OpenSSLStack.elements(of: parsed.stack) {
                _ = lists(signedBy: certificate)
            }
            withExtendedLifetime(parsed) {}
        }
    }

    /// OpenSSL's error code if the lists refuse a verified chain, which begins with the client.
    func error(of chain: [OpaquePointer], checksTime: Bool) -> Int32? {
        guard !listed.isEmpty else { return nil }
        var error: Int32?
        for (depth, certificate) in chain.enumerated() {
            let isAnchor = depth == chain.count - 1
            let issuer = isAnchor ? certificate : chain[depth + 1]
            if isAnchor, X509_self_signed(certificate, 0) != 1 {
                if unverifiedLists(above: certificate).revoke(certificate) {
                    return X509_V_ERR_CERT_REVOKED
                }
                return depth == 0 ? X509_V_ERR_UNABLE_TO_GET_CRL : error
            }
            guard let lists = lists(signedBy: issuer) else { return X509_V_ERR_OUT_OF_MEM }
            if lists.revoke(certificate) { return X509_V_ERR_CERT_REVOKED }
            if !lists.all.isEmpty, X509_get_key_usage(issuer) & UInt32(KU_CRL_SIGN) == 0 {
                error = error ?? X509_V_ERR_KEYUSAGE_NO_CRL_SIGN
            }
            error =
                error
                ?? lists.coverageError(
                    of: certificate, isRequired: depth == 0, checksTime: checksTime)
        }
        return error
    }

    /// An anchor's issuer is not in the CA file, so only names tell which lists are that issuer's.
    private func unverifiedLists(above anchor: OpaquePointer) -> IssuerLists {
        let named = unlisted[X509_issuer_name_hash(anchor), default: []]
        return IssuerLists(all: named.filter { $0.mayShareIssuer(with: anchor) })
    }

    /// Returns nil if memory runs out.
    private func lists(signedBy issuer: OpaquePointer) -> IssuerLists? {
        guard let identity = AuthorityIdentity(issuer) else { return nil }
        if let lists = listed[identity] { return lists }
        guard let named = unlisted[X509_subject_name_hash(issuer)] else { return IssuerLists() }
        if let known = sentIssuers.withLock({ $0[identity] }) { return known.lists }
        guard let der = PeerCertificate.der(of: issuer) else { return nil }
        let lists = IssuerLists(all: named.filter { $0.isSigned(by: issuer) })
        sentIssuers.withLock { issuers in
            if issuers.count >= Self.sentIssuersMax { issuers = [:] }
            issuers[identity] = SentIssuer(der: lists.all.isEmpty ? [] : der, lists: lists)
        }
        return lists
    }
}
