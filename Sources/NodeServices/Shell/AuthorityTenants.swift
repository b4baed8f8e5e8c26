import Base
import EventLoops
import Policy

/// The CAs that `tenancy.map` names, to be compared with the listeners' CA files. The map has
/// fingerprints of certificates, and only those files tell which certificates are one CA.
package struct AuthorityTenants: Sendable {
    /// The certificates in the CA file of one listener.
    typealias Listing = (listener: String, authorities: [ListedAuthority])

    /// The most fingerprints that a warning names.
    private static let shownMax = 5

    private let tenants: [[UInt8]: TenantName]
    private let hasFallback: Bool

    /// Is empty unless tenants come from CAs.
    package init(_ rule: TenantRule = TenantRule()) {
        let entries = rule.fromCertificate == .authority ? rule.map.authorities : [:]
        tenants = Dictionary(uniqueKeysWithValues: entries.map { ($0.key.bytes, $0.value) })
        hasFallback = rule.fallback != nil
    }

    func names(_ fingerprint: CertificateFingerprint) -> Bool { tenants[fingerprint.bytes] != nil }

    func names(_ authority: ListedAuthority) -> Bool { tenants[authority.fingerprint] != nil }

    /// Throws unless each mapped CA has one tenant, and a mapped certificate at every listener that
    /// trusts it. `former` are certificates that the files may no longer have.
    func check(_ listings: [Listing], former: [ListedAuthority] = []) throws(TLSError) {
        let mapped = try tenants(of: former + listings.flatMap(\.authorities))
        for (listener, authorities) in listings {
            let named = Set(authorities.filter(names).map(\.identity))
            for authority in authorities where !named.contains(authority.identity) {
                guard let tenant = mapped[authority.identity] else { continue }
                throw TLSError(
                    file: "tenancy.map",
                    problem: "the CA \(authority.subject) has the tenant '\(tenant)', but "
                        + "listeners.\(listener).authorities has no mapped certificate of it",
                    remedy: "map \(String(hexEncoding: authority.fingerprint)) to '\(tenant)' too")
            }
        }
    }

    /// The tenant of each mapped CA. Throws if two certificates of one CA disagree.
    func tenants(of authorities: [ListedAuthority]) throws(TLSError)
        -> [AuthorityIdentity: TenantName]
    {
        var mapped: [AuthorityIdentity: (fingerprint: [UInt8], tenant: TenantName)] = [:]
        for authority in authorities {
            guard let tenant = tenants[authority.fingerprint] else { continue }
            let other = mapped.updateValue(
                (authority.fingerprint, tenant), forKey: authority.identity)
            guard let other, other.tenant != tenant else { continue }
            throw TLSError(
                file: "tenancy.map",
                problem: "\(String(hexEncoding: other.fingerprint)) and "
                    + "\(String(hexEncoding: authority.fingerprint)) are certificates of one CA "
                    + "(\(authority.subject)), but name the tenants '\(other.tenant)' and "
                    + "'\(tenant)'",
                remedy: "give both the same tenant, or remove one entry")
        }
        return mapped.mapValues(\.tenant)
    }

    /// A warning about mapped certificates that no file has, if a client with another certificate
    /// of such a CA could be admitted to another tenant. It names the possible renewals.
    func warnings(_ listings: [Listing]) -> [String] {
        let all = listings.flatMap(\.authorities)
        let listed = Set(all.map(\.fingerprint))
        let unknown = tenants.keys.filter { !listed.contains($0) }
        guard !listed.isEmpty, !unknown.isEmpty, hasFallback || unknown.count < tenants.count
        else { return [] }
        let named = Set(all.filter(names).map(\.identity))
        let unmapped = Set(
            all.filter { $0.role != .device && !named.contains($0.identity) }
                .map { "\(String(hexEncoding: $0.fingerprint)) (\($0.subject))" })
        return [
            "tenancy.map: no listener's authorities has the certificate "
                + Self.shortened(unknown.map { String(hexEncoding: $0) })
                + ", so clients with another certificate of that CA get the tenant of the CA above "
                + "it, or the fallback; add the certificate to authorities, or remove the entry"
                + (unmapped.isEmpty
                    ? ""
                    : "; if it was renewed, map its renewal among: \(Self.shortened(unmapped))")
        ]
    }

    private static func shortened(_ items: some Collection<String>) -> String {
        items.sorted().prefix(shownMax).joined(separator: ", ")
            + (items.count > shownMax ? ", ..." : "")
    }
}
