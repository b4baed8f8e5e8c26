/// A TLS protocol version, such as the minimum that a context supports.
package enum TLSVersion: String, CaseIterable, Sendable {
    case v1_2 = "1.2"
    case v1_3 = "1.3"
}

/// Whether clients must present a certificate.
package enum ClientCertificates: String, CaseIterable, Sendable {
    case none
    /// A certificate is requested but not required. If the client presents one, it must be valid.
    case optional
    case required
}

/// A certificate, its chain and its key.
package struct TLSCertificateFiles: Hashable, Sendable {
    /// The path of a PEM file with the certificate first, then its chain. The root may be omitted.
    package var chain: String
    /// The path of the PEM private key.
    package var key: String
    /// The password of an encrypted key.
    package var keyPassword: String?
    /// The path of a PEM file with CAs, which supply the chain if `chain` has only the certificate.
    package var intermediates: String?

    package init(chain: String, key: String, keyPassword: String? = nil) {
        self.chain = chain
        self.key = key
        self.keyPassword = keyPassword
    }
}

/// A listener's TLS options: the certificates that it presents, the client certificates that it
/// requests, and its limits.
package struct TLSServerOptions: Hashable, Sendable {
    /// The first certificate is presented to clients that send no server name or an unknown one.
    package var certificates: [TLSCertificateFiles]
    package var minimumVersion = TLSVersion.v1_2
    /// OpenSSL's cipher list for TLS 1.2; nil for its default.
    package var ciphers: String?
    /// OpenSSL's cipher suites for TLS 1.3; nil for its default.
    package var cipherSuites: String?
    /// OpenSSL's list of key exchange groups; nil for the default of `TLSGroups`.
    package var groups: String?
    /// The application protocols (ALPN) in order of preference. A client that offers only other
    /// protocols is rejected. A client that offers none is accepted. If the list is empty, the
    /// extension is ignored.
    package var protocols: [String]
    package var clientCertificates = ClientCertificates.none
    /// The path of a PEM file with the CAs that may sign client certificates.
    package var clientAuthorities: String?
    /// The paths of PEM revocation lists (CRLs). If any is given, every CA that directly issues
    /// client certificates needs a current full one.
    package var revocationLists: [String] = []
    /// The maximum number of certificates between a client's certificate and the CA's.
    package var chainDepthMax = 4
    /// The maximum total size of a client's certificates in bytes.
    package var chainBytesMax = 16 * 1024
    /// Whether to reject a client that requests an unknown server name, instead of presenting the
    /// first certificate.
    package var refusesUnknownNames = false
    /// The maximum number of concurrent handshakes for this listener on one loop. If nil, only
    /// `TLSLimits.handshakesMax` applies. 0 stands for `TLSLimits.listenerHandshakesMax`.
    package var handshakesMax: Int?
    /// Whether established connections become `CompactSession`s.
    package var isCompact = false
    package var recordSize = RecordSize.full

    package init(certificates: [TLSCertificateFiles], protocols: [String] = ["mqtt"]) {
        self.certificates = certificates
        self.protocols = protocols
    }
}

/// The TLS options of an outgoing connection. Used by cluster links, the load harness and tests.
package struct TLSClientOptions: Hashable, Sendable {
    /// The path of a PEM file with the CAs that may sign the server's certificate, or nil to trust
    /// the system's CAs.
    package var authorities: String?
    /// The client certificate to present if the server requests one.
    package var certificate: TLSCertificateFiles?
    package var minimumVersion = TLSVersion.v1_2
    /// The highest version to offer, or nil for the highest available.
    package var maximumVersion: TLSVersion?
    package var protocols: [String] = []
    /// If false, any server certificate is accepted. For load harnesses only.
    package var verifiesServer = true
    /// The key exchange groups to offer, in OpenSSL's notation; nil for its default.
    package var groups: String?

    package init(authorities: String? = nil) { self.authorities = authorities }
}

/// Why TLS could not be set up. The text is for the operator and names the file and the remedy.
package struct TLSError: Error, Equatable, CustomStringConvertible {
    /// The invalid file, or an empty string if the problem is an option.
    package let file: String
    package let problem: String
    package let remedy: String

    package init(file: String, problem: String, remedy: String) {
        self.file = file
        self.problem = problem
        self.remedy = remedy
    }

    package var description: String {
        (file.isEmpty ? "" : file + ": ") + problem + (remedy.isEmpty ? "" : "; " + remedy)
    }
}
