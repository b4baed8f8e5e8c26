import Base
import EventLoops
import NodeSetup
import Policy

/// Finds the bans of certificates that keep nobody out. A ban matches only a client's own
/// certificate, and only if this cluster's TLS has seen it.
package struct CertificateBanCheck {
    package static let proxyWarning =
        "a ban of a certificate has no effect on a listener with proxyCertificate, because the "
        + "proxy reports only the common name; revoke the certificate at the proxy, or ban the user"

    private let roles: [[UInt8]: ListedAuthority.Role]
    private let tenants: AuthorityTenants

    /// `authorities` are the certificates in the CA files of the node's listeners.
    package init(_ authorities: [ListedAuthority], _ tenants: AuthorityTenants) {
        roles = Dictionary(authorities.map { ($0.fingerprint, $0.role) }) { first, _ in first }
        self.tenants = tenants
    }

    /// Whether the certificate is certainly a CA's, and no self-signed device's.
    package func isAuthority(_ fingerprint: CertificateFingerprint) -> Bool {
        let role = roles[fingerprint.bytes]
        return role == .authority || role == nil && tenants.names(fingerprint)
    }

    /// Names the remedy if the certificate is or may be a CA's.
    package func problem(of fingerprint: CertificateFingerprint) -> String? {
        let isCertain = isAuthority(fingerprint)
        guard isCertain || roles[fingerprint.bytes] == .either else { return nil }
        let subject =
            isCertain
            ? "\(fingerprint) is the certificate of a CA, and"
            : "\(fingerprint) is in a listener's authorities, and if it is the certificate of a CA,"
        return subject + " a ban does not keep out its clients; remove the CA from the listener's "
            + "authorities, or revoke it with a CRL of the CA above it"
    }

    /// The warnings about the bans of `authentication.banFile`.
    package func warnings(about bans: BanTable, _ configuration: Configuration) -> [String] {
        let banned = bans.bannedCertificates
        var problems = banned.compactMap(problem).sorted().prefix(FileWarnings.countMax)
        if !banned.isEmpty,
            configuration.listeners.contains(where: { $0.proxyCertificate != .none })
        {
            problems.append(Self.proxyWarning)
        }
        return problems.map { "\(configuration.authentication.banFile): \($0)" }
    }
}
