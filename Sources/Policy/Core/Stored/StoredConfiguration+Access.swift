import Base

/// The lookups that decide whether a client may connect.
extension StoredConfiguration {
    /// Whether a client is banned before it has been authenticated. As in `BanTable`, only client
    /// ID and network bans of the whole cluster are checked.
    package func bans(_ request: AuthenticationRequest, _ now: WallTime) -> Bool {
        let test = BanTest(now: now)
        return self[.ban].count > 0
            && (bans(.client(request.clientID), in: nil, test)
                || bans(request.address, in: nil, test))
    }

    /// Whether an authenticated client is banned.
    package func bans(_ client: ClientIdentity, _ now: WallTime) -> Bool {
        bans(client, BanTest(now: now))
    }

    /// Whether any ban of the client discards its will.
    package func bansWill(of client: ClientIdentity, _ now: WallTime) -> Bool {
        bans(client, BanTest(now: now, isForWill: true))
    }

    /// The ban of a certificate, which is in DER, in the whole cluster or else in the tenant.
    package func ban(ofCertificate der: [UInt8], in tenant: TenantName?, _ now: WallTime)
        -> StoredBan?
    {
        guard self[.ban].count > 0, !der.isEmpty else { return nil }
        return ban(ofAny: CertificateFingerprint.all(of: der), in: tenant, now)
    }

    /// The same for the fingerprints of a certificate. A ban that discards wills comes first.
    package func ban(
        ofAny fingerprints: [CertificateFingerprint], in tenant: TenantName?, _ now: WallTime
    ) -> StoredBan? {
        let bans = fingerprints.flatMap { target in
            [nil, tenant].compactMap { ban(.certificate(target), in: $0)?.record }
        }
        .filter { now < $0.until }
        return bans.first(where: \.discardsWills) ?? bans.first
    }

    /// Which of the bans with a matching target count.
    private struct BanTest {
        let now: WallTime
        var isForWill = false
    }

    private func bans(_ client: ClientIdentity, _ test: BanTest) -> Bool {
        guard self[.ban].count > 0 else { return false }
        let names = [client.user] + client.qualifiedNames.map(\.text)
        return [nil, client.tenant].contains { tenant in
            bansID(of: client, in: tenant, test)
                || names.contains { bans(.user($0), in: tenant, test) }
                || bans(client.address, in: tenant, test)
        }
    }

    private func bansID(of client: ClientIdentity, in tenant: TenantName?, _ test: BanTest) -> Bool
    {
        bans(.client(client.clientID), in: tenant, test)
            && ban(.client(client.clientID), in: tenant)?.record.origin?.matches(client) != false
    }

    private func bans(_ target: StoredBan.Target, in tenant: TenantName?, _ test: BanTest) -> Bool {
        holdsBan(at: StoredKey.ban(target, in: tenant).bytes, test)
    }

    /// Looks the address up once for each prefix length that is in use.
    private func bans(_ address: IPAddress?, in tenant: TenantName?, _ test: BanTest) -> Bool {
        guard let address else { return false }
        let common = StoredKey(kind: .ban, tenant: tenant, name: [StoredBan.Target.networkTag])
            .bytes
        var shortest: UInt8 = 0
        while let next = self[.ban].first(from: common + [shortest]), next.key.starts(with: common),
            let length = next.key.dropFirst(common.count).first, length <= 128
        {
            let network = StoredBan.Target.bytes(of: address, prefixCount: Int(length))
            if holdsBan(at: common + network, test) { return true }
            shortest = length + 1
        }
        return false
    }

    private func holdsBan(at key: [UInt8], _ test: BanTest) -> Bool {
        guard let pair = self[.ban][key], test.now < StoredBan.until(of: pair.recordValue)
        else { return false }
        return !test.isForWill || Versioned<StoredBan>(pair)?.record.discardsWills == true
    }

    /// A number that changes with the user's password hash; nil if there is no such user. Cheaper
    /// than decoding the record.
    package func fingerprint(of user: String, in tenant: TenantName) -> UInt64? {
        guard self[.user].count > 0 else { return nil }
        return self[.user][StoredKey.user(user, in: tenant).bytes].map(Self.fingerprint)
    }

    /// What a login needs of a user, with one search and without decoding the key.
    package func password(
        of user: String, in tenant: TenantName
    ) -> (entry: PasswordEntry, fingerprint: UInt64)? {
        guard let pair = self[.user][StoredKey.user(user, in: tenant).bytes],
            let entry = PasswordEntry(text: String(decoding: pair.recordValue, as: UTF8.self))
        else { return nil }
        return (entry, Self.fingerprint(pair))
    }

    /// FNV-1a. The value is a hash of random bytes already, so nobody can choose a collision.
    private static func fingerprint(_ pair: SortedPairs.Pair) -> UInt64 {
        pair.recordValue.reduce(0xCBF2_9CE4_8422_2325) { ($0 ^ UInt64($1)) &* 0x100_0000_01B3 }
    }

    package func hasUsers(in tenant: TenantName) -> Bool {
        let start = StoredKey.user("", in: tenant).bytes
        return self[.user].first(from: start)?.key.starts(with: start) ?? false
    }

    /// The entry to verify in place of an unknown user's: see `PasswordTable.decoy`.
    package func decoy(_ number: UInt64) -> PasswordEntry? {
        self[.user].sample(number).flatMap { Versioned<StoredUser>($0)?.record.password }
    }
}
