import Base
import COpenSSL

/// The certificates of a listener's CA file, and the OpenSSL store that trusts them. Immutable
/// once a loop uses it, and shared by all loops.
final class AuthorityFile {
    /// One certificate of the file.
    struct Entry {
        let certificate: OpaquePointer
        let facts: ListedAuthority
        /// The CA in the file that has signed it. Nil if there is none, or if it is self-signed.
        var parent: AuthorityIdentity?
    }

    let path: String
    let store: OpaquePointer
    /// In the order of the file.
    let certificates: [OpaquePointer]
    private(set) var entries: [Entry] = []
    /// Indexes into `entries`, by the hash of the subject.
    private var bySubject: [UInt: [Int]] = [:]
    /// The fingerprints of certificates that the file's CAs had in earlier files.
    private var formerFingerprints: [AuthorityIdentity: [[UInt8]]] = [:]

    init(_ file: TLSFile) throws(TLSError) {
        path = file.path
        certificates = try file.certificates()
        guard let store = X509_STORE_new() else {
            for certificate in certificates { X509_free(certificate) }
            throw TLSLoader.failure("cannot create an OpenSSL certificate store", "free memory")
        }
        self.store = store
        for certificate in certificates {
            guard let facts = ListedAuthority(certificate) else {
                throw TLSLoader.failure(path, "cannot encode a certificate", "free memory")
            }
            bySubject[X509_subject_name_hash(certificate), default: []].append(entries.count)
            entries.append(Entry(certificate: certificate, facts: facts))
        }
        for index in entries.indices { trust(index) }
        CurrentPaths.prefer(in: self)
    }

    deinit {
        for certificate in certificates { X509_free(certificate) }
        X509_STORE_free(store)
    }

    /// The position of this very certificate in the file.
    func index(of certificate: OpaquePointer) -> Int? {
        bySubject[X509_subject_name_hash(certificate)]?.first {
            X509_cmp(certificates[$0], certificate) == 0
        }
    }

    /// Whether any two certificates have one subject, as those of a renewed CA do.
    var hasNamesakes: Bool { bySubject.count < certificates.count }

    /// `hash` is from `X509_subject_name_hash`.
    func entries(withSubjectHash hash: UInt) -> [Entry] {
        bySubject[hash, default: []].map { entries[$0] }
    }

    /// Lets earlier certificates of the file's CAs name them. Call it before any loop uses this.
    func remember(_ former: [ListedAuthority]) {
        let listed = Set(entries.map(\.facts.identity))
        for authority in former where listed.contains(authority.identity) {
            formerFingerprints[authority.identity, default: []].append(authority.fingerprint)
        }
    }

    /// The fingerprints of the CA's remembered certificates, then those of its certificates in the
    /// file, and then those of `authority`.
    func fingerprints(of authority: OpaquePointer) -> [[UInt8]] {
        let identity = AuthorityIdentity(authority)
        let listed = entries(withSubjectHash: X509_subject_name_hash(authority))
            .filter { $0.facts.identity == identity }.map(\.facts.fingerprint)
        let former = identity.flatMap { formerFingerprints[$0] } ?? []
        return former + listed
            + (PeerCertificate.der(of: authority).map(CertificateFingerprints.all) ?? [])
    }

    private func trust(_ index: Int) {
        let certificate = entries[index].certificate
        if X509_self_signed(certificate, 0) != 1 {
            let parent = entries(withSubjectHash: X509_issuer_name_hash(certificate)).first {
                X509_check_issued($0.certificate, certificate) == X509_V_OK
                    && X509_verify(certificate, X509_get0_pubkey($0.certificate)) == 1
            }
            entries[index].parent = parent?.facts.identity
            // `X509_V_FLAG_PARTIAL_CHAIN` would end every chain at its lowest CA in the file, and
            // the CAs above that one could no longer be revoked.
            if parent == nil, X509_check_ca(certificate) != 0 {
                X509_add1_trust_object(certificate, OBJ_nid2obj(NID_client_auth))
            }
        }
        X509_STORE_add_cert(store, certificate)
    }
}
