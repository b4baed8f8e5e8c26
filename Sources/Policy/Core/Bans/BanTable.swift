import Base

/// The banned client IDs, users, networks and certificates. A ban overrides authenticators and
/// access rules.
///
/// A value type that is replaced as a whole when the ban file is reloaded. Bounded by
/// `BanFileDecoder.bansMax`.
package struct BanTable: Equatable, Sendable {
    /// One line of the file.
    package struct Ban: Equatable, Sendable {
        /// The tenant that the ban applies to, or nil for all tenants.
        package var tenant: TenantName?
        /// When the ban expires, or `distantFuture` if it never does.
        package var until: WallTime

        func holds(_ tenant: TenantName?, _ now: WallTime) -> Bool {
            now < until && (self.tenant == nil || tenant == nil || self.tenant == tenant)
        }
    }

    private var clients: [ExactName: [Ban]] = [:]
    private var users: [ExactName: [Ban]] = [:]
    private var networks: [(network: IPNetwork, ban: Ban)] = []
    private var certificates: [CertificateFingerprint: [Ban]] = [:]
    package internal(set) var warnings = FileWarnings()

    package init() {}

    package var isEmpty: Bool {
        clients.isEmpty && users.isEmpty && networks.isEmpty && certificates.isEmpty
    }

    package var bannedCertificates: [CertificateFingerprint] { Array(certificates.keys) }

    mutating func banClient(_ clientID: String, _ ban: Ban) {
        clients[ExactName(clientID), default: []].append(ban)
    }

    mutating func banUser(_ user: String, _ ban: Ban) {
        users[ExactName(user), default: []].append(ban)
    }

    mutating func banNetwork(_ network: IPNetwork, _ ban: Ban) { networks.append((network, ban)) }

    mutating func banCertificate(_ fingerprint: CertificateFingerprint, _ ban: Ban) {
        certificates[fingerprint, default: []].append(ban)
    }

    /// Returns a table with the bans of both tables.
    package func merging(_ other: BanTable) -> BanTable {
        var table = self
        table.clients.merge(other.clients, uniquingKeysWith: +)
        table.users.merge(other.users, uniquingKeysWith: +)
        table.networks += other.networks
        table.certificates.merge(other.certificates, uniquingKeysWith: +)
        return table
    }

    /// Returns whether a client is banned before it has been authenticated. Its tenant and user are
    /// not yet verified, so only client ID and address bans that apply to all tenants are checked.
    package func bans(_ request: AuthenticationRequest, _ now: WallTime) -> Bool {
        guard !isEmpty else { return false }
        let everywhere = { (ban: Ban) in ban.tenant == nil && ban.holds(nil, now) }
        return clients[ExactName(request.clientID)]?.contains(where: everywhere) == true
            || bans(request.address, where: everywhere)
    }

    /// Returns whether an authenticated client is banned.
    package func bans(_ client: ClientIdentity, _ now: WallTime) -> Bool {
        guard !isEmpty else { return false }
        let here = { (ban: Ban) in ban.holds(client.tenant, now) }
        let names = [ExactName(client.user)] + client.qualifiedNames
        return clients[ExactName(client.clientID)]?.contains(where: here) == true
            || names.contains { users[$0]?.contains(where: here) == true }
            || bans(client.address, where: here)
    }

    /// Returns whether a certificate is banned in all tenants or in `tenant`. `fingerprints`
    /// returns those of `CertificateFingerprints`, and is called only if any certificate is banned.
    package func bansCertificate(
        in tenant: TenantName?, _ now: WallTime, fingerprints: () -> [[UInt8]]
    ) -> Bool {
        guard !certificates.isEmpty else { return false }
        return fingerprints().compactMap(CertificateFingerprint.init(bytes:))
            .flatMap { certificates[$0] ?? [] }
            .contains { now < $0.until && ($0.tenant == nil || $0.tenant == tenant) }
    }

    private func bans(_ address: IPAddress?, where holds: (Ban) -> Bool) -> Bool {
        guard !networks.isEmpty, let address else { return false }
        return networks.contains { $0.network.contains(address) && holds($0.ban) }
    }

    package static func == (left: Self, right: Self) -> Bool {
        left.clients == right.clients && left.users == right.users
            && left.certificates == right.certificates
            && left.networks.elementsEqual(right.networks) { $0 == $1 }
    }
}
