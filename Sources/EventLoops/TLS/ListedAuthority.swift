import Base
import COpenSSL

/// A certificate in a listener's CA file. It is a copy that does not depend on OpenSSL's.
package struct ListedAuthority: Sendable {
    /// What a certificate in the CA file is for.
    package enum Role: Sendable {
        case authority
        /// A self-signed device certificate.
        case device
        /// What `openssl req -x509` makes by default, for CAs and devices alike.
        case either
    }

    package let identity: AuthorityIdentity
    /// The SHA-256 of the certificate.
    package let fingerprint: [UInt8]
    /// In RFC 2253 format.
    package let subject: String
    package let role: Role

    /// Returns nil if memory runs out.
    init?(_ certificate: OpaquePointer) {
        guard let identity = AuthorityIdentity(certificate),
            let der = PeerCertificate.der(of: certificate)
        else { return nil }
        self.identity = identity
        fingerprint = Digest.sha256(der)
        subject = PeerCertificate.text(X509_get_subject_name(certificate))
        let statesUsage = X509_get_extension_flags(certificate) & UInt32(EXFLAG_KUSAGE) != 0
        if X509_check_ca(certificate) == 0 {
            role = .device
        } else {
            role = statesUsage || X509_self_signed(certificate, 0) != 1 ? .authority : .either
        }
    }
}
