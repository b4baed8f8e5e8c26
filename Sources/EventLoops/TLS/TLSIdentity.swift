import Base
import CLinux
import COpenSSL

/// One of this node's certificates, with its chain and private key. It exists only while contexts
/// are being built.
final class TLSIdentity {
    private static let remedy = "specify a PEM file with the certificate first, then its chain"
    /// How many days before a certificate expires its expiry is first reported.
    private static let noticeDays = 30
    /// Ends the search for issuers among CAs that have signed each other.
    private static let chainLengthMax = 8

    private let files: TLSCertificateFiles
    /// Never empty. The leaf certificate comes first.
    private var certificates: [OpaquePointer]
    private var key: OpaquePointer?
    /// Whether `files.intermediates` was needed, and lacks the issuer of the leaf.
    private var lacksIssuer = false

    private init(_ files: TLSCertificateFiles, _ certificates: [OpaquePointer]) {
        self.files = files
        self.certificates = certificates
    }

    deinit {
        for certificate in certificates { X509_free(certificate) }
        EVP_PKEY_free(key)
    }

    static func load(_ files: TLSCertificateFiles) throws(TLSError) -> TLSIdentity {
        let identity = TLSIdentity(files, try TLSFile(files.chain, remedy: remedy).certificates())
        identity.key = try TLSFile(files.key, remedy: "use the PEM private key of \(files.chain)")
            .key(password: files.keyPassword)
        guard X509_check_private_key(identity.certificates[0], identity.key) == 1 else {
            throw TLSLoader.failure(
                files.key, "the key does not match the first certificate in \(files.chain)",
                "specify the key that matches the certificate")
        }
        if let path = files.intermediates, identity.certificates.count == 1 {
            try identity.addIssuers(from: path)
        }
        return identity
    }

    /// Follows the issuers up to the root, which a client has already.
    private func addIssuers(from path: String) throws(TLSError) {
        var unused = try TLSFile(path, remedy: "specify a PEM file with CA certificates")
            .certificates()
        defer { for certificate in unused { X509_free(certificate) } }
        let leaf = certificates[0]
        lacksIssuer = !(unused + [leaf]).contains { X509_check_issued($0, leaf) == X509_V_OK }
        while certificates.count < Self.chainLengthMax, let last = certificates.last {
            let issuers = unused.indices.filter {
                X509_check_issued(unused[$0], last) == X509_V_OK
                    && X509_check_issued(unused[$0], unused[$0]) != X509_V_OK
            }
            let unexpired = issuers.filter {
                X509_cmp_current_time(X509_get0_notAfter(unused[$0])) > 0
            }
            let current = unexpired.first {
                X509_cmp_current_time(X509_get0_notBefore(unused[$0])) < 0
            }
            guard let index = current ?? unexpired.first ?? issuers.first else { return }
            certificates.append(unused.remove(at: index))
        }
    }

    var hasChain: Bool { certificates.count > 1 }

    /// RSA, EC and so on. A context holds one certificate of each type.
    var keyType: Int32 { EVP_PKEY_get_base_id(key) }

    /// The certificate's DNS names or, if it has none, its common name, which old clients check.
    /// Never empty.
    var names: [String] {
        let names = AlternativeNames(certificates[0]).dns
        let found = names.isEmpty ? [PeerCertificate(certificates[0])?.commonName ?? ""] : names
        return found.map(TLSNameTable.normalized)
    }

    func install(in context: OpaquePointer) throws(TLSError) {
        guard SSL_CTX_use_certificate(context, certificates[0]) == 1,
            certificates.dropFirst().allSatisfy({ apus_tls_add_chain_certificate(context, $0) != 0 }
            )
        else { throw TLSLoader.failure(files.chain, TLSLoader.opensslReason(), Self.remedy) }
        guard SSL_CTX_use_PrivateKey(context, key) == 1 else {
            throw TLSLoader.failure(files.key, TLSLoader.opensslReason(), "use a different key")
        }
    }

    var expiry: TLSContext.Expiry? {
        WallTime(X509_get0_notAfter(certificates[0])).map {
            TLSContext.Expiry(
                path: files.chain, subject: "certificate", at: $0, noticeDays: Self.noticeDays)
        }
    }

    var warnings: [String] {
        var warnings: [String] = []
        if X509_cmp_current_time(X509_get0_notAfter(certificates[0])) < 0 {
            warnings.append("\(files.chain): the certificate has expired; renew it and reload")
        }
        if X509_cmp_current_time(X509_get0_notBefore(certificates[0])) > 0 {
            warnings.append("\(files.chain): the certificate is not valid yet; check the clock")
        }
        if lacksIssuer, let path = files.intermediates {
            warnings.append("\(path): has no issuer of \(files.chain), so no chain is sent; add it")
        }
        var status = stat()
        if stat(files.key, &status) == 0, status.st_mode & 0o004 != 0 {
            warnings.append("\(files.key): the private key is world-readable; chmod 600 it")
        }
        return warnings
    }
}
