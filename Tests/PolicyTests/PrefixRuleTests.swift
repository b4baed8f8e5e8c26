import Base
import NodeSetup
import Policy
import Testing

@Suite("Rules that name a prefix or a listener")
struct PrefixRuleTests {
    private static let rules = """
        default allow
        deny  subscribe  secret/#
        allow subscribe  $share/ingest/#     user=backend
        deny  subscribe  $share/ingest/#
        deny  subscribe  $exclusive/#
        deny  subscribe  $replay/audit/#
        deny  subscribe  $stream/log/pins/#
        deny  publish    $delayed/+/locks/#
        allow publish    admin/#             listener=local
        deny  publish    admin/#
        deny  publish    plant/#             listener=public
        """

    private func client(_ user: String = "eve", listener: String? = "public") -> ClientIdentity {
        ClientIdentity(
            Principal(tenant: .standard, user: user), clientID: "c", address: .v4Loopback,
            listener: listener)
    }

    /// `padding` further rules make the table use its index.
    private func allows(
        _ action: TopicAction, _ text: String, _ client: ClientIdentity, padding: Int = 0
    ) throws -> Bool {
        let rules = Self.rules + (0..<padding).map { "\ndeny publish other/\($0)" }.joined()
        let table = try AccessFileDecoder.decode(Array(rules.utf8), path: "rules")
        var settings = TenantSettings()
        settings.extendedTopics = true
        let syntax = TopicSyntax(.standard, settings, nil)
        let bytes = Array(text.utf8)
        let parsed =
            if case .publish = action {
                try syntax.parse(topic: bytes)
            } else {
                try ParsedTopic(replay: bytes) ?? syntax.parse(filter: bytes)
            }
        guard case .compiled(let compiled) = FileAuthoriser(table).permissions(for: client),
            case .allowed = compiled.decide(action, parsed, qos: 1, of: client)
        else { return false }
        return true
    }

    @Test("a denied prefix is refused in every spelling, and nothing else is", arguments: [0, 500])
    func subscriptions(padding: Int) throws {
        let denied = [
            "$share/ingest/a", "$share/ingest/#", "$exclusive/a", "$share/$exclusive/a",
            "$replay/audit/latest/+/a", "$stream/audit", "$replay/log/earliest/-/pins/1",
            "$queue/secret/a",
        ]
        let allowed = ["a", "#", "pins/1", "$share/other/a", "$queue/a", "$stream/log"]
        for filter in denied + allowed {
            let isAllowed = try allows(.subscribe, filter, client(), padding: padding)
            #expect(isAllowed == allowed.contains(filter), "\(filter)")
        }
    }

    @Test("an allow rule for a group lifts its denial, but grants no topic")
    func reservedGroup() throws {
        #expect(try allows(.subscribe, "$share/ingest/a", client("backend")))
        #expect(try !allows(.subscribe, "$share/ingest/secret/a", client("backend")))
    }

    @Test("a rule can deny a delay or a replay for some topics only")
    func someTopics() throws {
        #expect(try !allows(.publish(retain: false), "$delayed/007/locks/1", client()))
        #expect(try allows(.publish(retain: false), "$delayed/7/lights/1", client()))
        #expect(try allows(.publish(retain: false), "locks/1", client()))
        #expect(try !allows(.receive, "$stream/log/pins/1", client()))
        #expect(try allows(.receive, "$stream/log/doors/1", client()))
    }

    @Test(
        "a client has its listener's rights, and the fewest if that is unknown",
        arguments: ["local", "public", nil] as [String?], [0, 500])
    func listeners(listener: String?, padding: Int) throws {
        for topic in ["admin/a", "plant/a"] {
            let isAllowed = try allows(
                .publish(retain: false), topic, client(listener: listener), padding: padding)
            #expect(isAllowed == (listener == "local"), "\(topic)")
        }
    }

    @Test("a session's stored login keeps its bytes, and what rules need")
    func storedLogin() throws {
        let bytes = SessionLogin.encode(client(), ruleFile: 7)
        #expect(String(hexEncoding: bytes) == "02000000070000ffff7f00000100067075626c6963")
        let login = try SessionLogin(
            bytes.span.bytes, tenant: .standard, clientID: "c", user: "eve")
        #expect(login.ruleFile == 7)
        #expect(login.client.listener == "public" && login.client.address == .v4Loopback)
    }
}
