import NodeSetup
import Policy
import Testing

@Suite struct NameTests {
    private static let token = "eyJhbGciOiJIUzI1NiJ9.eyJzdWIiOiJhIn0.c2lnbmF0dXJlLW9mLXRoZS10b2tlbg"

    private func client(_ login: String, fromUsername: Bool = true) -> ClientIdentity {
        var rule = TenantRule()
        rule.fromUsername = fromUsername
        return ClientIdentity(
            rule.principal(login, AuthenticationRequest()), clientID: "K", peerAddress: "")
    }

    @Test("equivalent spellings are different names, and a combining mark does not hide a slash")
    func spellings() {
        #expect(Set<ExactName>(["K", "\u{212A}", "\u{E9}", "e\u{301}", "K"]).count == 4)
        #expect(client("K") != client("\u{212A}"))
        #expect(client("acme/\u{301}x").tenant.text == "acme")
    }

    @Test("a rule applies only to the user that it names, with and without an index")
    func rules() throws {
        let rows: [(rule: String, client: ClientIdentity, owner: String, applies: Bool)] = [
            ("allow publish a user=Karl", client("\u{212A}arl"), "", false),
            ("allow publish a client=\u{212A}", client("ann"), "", false),
            ("deny publish a user=ann,\u{301}x", client("ann"), "", true),
            ("allow publish a user=ops/root", client("ops/root"), "", true),
            ("allow publish a user=ops/root", client("acme/ops/root"), "", false),
            ("allow publish a user=ops/*", client("default/ops/root"), "", false),
            ("allow publish a user=ops/root tenant=*", client("acme/ops/root"), "", false),
            ("allow publish a user=ops/root tenant=acme", client("acme/ops/root"), "", true),
            ("allow publish a user=acme/ops/root", client("acme/ops/root"), "", true),
            ("allow publish a user=ops/root", client("acme/ops/root"), "acme", true),
            ("allow publish a user=acme/root", client("acme/acme/root"), "acme", false),
            ("allow publish a user=ops/root", client("ops/root", fromUsername: false), "", true),
            ("allow publish a user=spiffe://a/b", client("acme/spiffe://a/b"), "", true),
            ("deny publish a user=ops/root", client("acme/ops/root"), "", true),
        ]
        for row in rows {
            for count in [0, 50] {
                let others = String(repeating: "allow publish b user=other\n", count: count)
                let text = "default deny\n\(others)\(row.rule)\n"
                let table = try StoredRules(tenant: TenantName(row.owner), text: text).table()
                #expect(table.selection(for: row.client).isEmpty != row.applies, "\(row.rule)")
            }
        }
    }

    @Test("a token's user with a slash is not another tenant's user in a mosquitto file")
    func mosquitto() throws {
        let principal = try LoginGrant(source: 1, expiry: nil, rules: nil, origin: "token")
            .principal(user: "ops/root", stated: .unstated, AuthenticationRequest(), TenantRule())
        let client = ClientIdentity(principal, clientID: "c", peerAddress: "")
        #expect(AccessFormat.mosquitto.userName(of: client) == "default/ops/root")
    }

    @Test("credentials are hidden, and ordinary names are not")
    func credentials() {
        let key = "apus_" + String(repeating: "0a", count: 32)
        for (text, shown) in [
            ("acme/" + Self.token, "acme/[hidden]"), ("jwt_\(Self.token) é", "jwt_[hidden] é"),
            ("/keys/\(key)?a=1", "/keys/[hidden]?a=1"), ("Bearer abc", "Bearer [hidden]"),
            ("dev?Access_Token=abc&v=1", "dev?Access_Token=[hidden]&v=1"),
            ("mqtt://u:pw@host/a@b", "mqtt://[hidden]@host/a@b"),
            (#"{"password":"pw"}"#, #"{"password":"[hidden]"}"#),
        ] {
            #expect(CredentialMask.apply(to: text) == shown)
        }
        for text in [
            "", "token=", "apus_messages_dropped_total_of_all_the_tenants",
            "framework.building-seven.second-floor.example.org",
        ] {
            #expect(CredentialMask.apply(to: text) == text)
        }
    }

    @Test("a variable keeps a tenant's capitals, and warns if it misses a tenant by case")
    func variables() {
        func decode(_ names: String...) -> ConfigurationDecoder.Outcome {
            let variables = names.map { (name: "APUS_TENANTS__\($0)__MaximumQoS", value: "1") }
            return ConfigurationDecoder.decode(OptionSources.environment(variables).options)
        }
        #expect(decode("Acme").configuration.tenancy.tenants.keys.map(\.text) == ["Acme"])
        #expect(decode("Acme").warnings.isEmpty)
        #expect(decode("Acme", "ACME").warnings.count == 2)
    }

    @Test("hash threads follow the processors unless a number is set")
    func hashThreads() {
        var options = Configuration().authentication
        #expect([1, 16, 200].map(options.hashThreadCount) == [2, 16, 64])
        options.hashThreads = 1
        #expect(options.hashThreadCount(processors: 16) == 1)
    }

    @Test("a tenant's change fails if the record was locked after the check")
    func locks() throws {
        var ban = StoredBan(tenant: .standard, target: .client("a"), reason: "r")
        var stored = StoredConfiguration()
        let pinned = [try StoredChange.put(ban, if: .absent)]
        #expect(stored.checkLocks([try .put(ban)]) == .allowed(pinned))
        ban.isLocked = true
        _ = stored.apply([try .put(ban)]) { _, _ in }
        let outcome = stored.apply(pinned) { _, _ in }
        #expect(outcome == .conflict(index: 0, revision: 1))
        #expect(stored.checkLocks([.delete(ban.key)]) == .locked(.ban))
        #expect(ban.value.dropFirst(8) == [1, 0x72])
        var rules = StoredRules(tenant: .standard, format: .mosquitto, text: "#")
        rules.isLocked = true
        #expect(rules.value == [3, 0x23])
        #expect(StoredRules(key: rules.key, value: rules.value) == rules)
    }
}
