import Policy
import Testing

/// Each case runs with a short table, which is read in order, and with a long, indexed one.
@Suite("Defaults and sections for listeners, and literal filters")
struct ListenerAndLiteralRuleTests {
    private static func table(_ text: String, _ format: AccessFormat, padding: Int = 0) throws
        -> AccessTable
    {
        let rule = format == .apus ? "allow publish pad/" : "pattern write pad/"
        let bytes = Array(((0..<padding).map { "\(rule)\($0)\n" }.joined() + text).utf8)
        return try format == .apus
            ? AccessFileDecoder.decode(bytes, path: "f")
            : MosquittoAccessDecoder.decode(bytes, path: "f")
    }

    private static func allows(
        _ table: AccessTable, _ action: AccessAction, user: String = "", at listener: String? = nil
    ) -> Bool {
        var client = ClientIdentity(plainUser: user, clientID: "c")
        client.listener = listener
        let permissions = table.permissions(selection: table.selection(for: client))
        if case .allowed = permissions.judge(action, of: client) { return true }
        return false
    }

    private static func publish(_ topic: String) -> AccessAction {
        .publish(topic: topic, qos: 0, retain: false)
    }

    @Test("a listener's default covers all topics, and only that listener", arguments: [0, 100])
    func listenerDefault(padding: Int) throws {
        let text = "default deny\ndefault allow listener=local\ndeny publish secret"
        let table = try Self.table(text, .apus, padding: padding)
        for action in [Self.publish("$app/a"), .receive(topic: "$SYS/a", qos: 0)] {
            let verdicts = ["local", "tcp", nil].map { Self.allows(table, action, at: $0) }
            #expect(verdicts == [true, false, false])
        }
        #expect(!Self.allows(table, Self.publish("secret"), at: "local"))
    }

    @Test("the sections of an ACL file apply only to their listeners", arguments: [0, 100])
    func sections(padding: Int) throws {
        let text = """
            default allow listener=local
            deny connect user=bob listener=ws
            listener tcp,tls
            pattern write %u/#
            user ann
            topic write a
            listener ws
            topic write b
            """
        let table = try Self.table(text, .mosquitto, padding: padding)
        func topics(_ user: String, _ listener: String) -> [String] {
            ["a", "b", "ann/x"].filter {
                Self.allows(table, Self.publish($0), user: user, at: listener)
            }
        }
        #expect(topics("ann", "tls") == ["a", "ann/x"])
        #expect(topics("ann", "ws") == [] && topics("", "ws") == ["b"] && topics("", "tcp") == [])
        #expect(topics("", "local").count == 3)
        #expect(
            ["tcp", "ws"].filter { Self.allows(table, .connect, user: "bob", at: $0) } == ["tcp"])
    }

    @Test("a literal denial refuses only its own filter, in its turn", arguments: [0, 100])
    func literal(padding: Int) throws {
        let text = """
            default deny
            allow subscribe # user=admin
            deny subscribe # a/+ literal=yes
            allow subscribe #
            """
        let table = try Self.table(text, .apus, padding: padding)
        let granted = ["#", "+/#", "a/+", "a/b", "a/#"].filter {
            Self.allows(table, .subscribe(filter: $0, qos: 1))
        }
        #expect(granted == ["+/#", "a/b", "a/#"])
        #expect(Self.allows(table, .subscribe(filter: "#", qos: 1), user: "admin"))
        #expect(Self.allows(table, .receive(topic: "a/b", qos: 1)))
    }

    @Test("a literal permission allows its messages, and no other filter", arguments: [0, 100])
    func literalPermission(padding: Int) throws {
        let text = "default deny\nallow subscribe a/# literal=yes"
        let table = try Self.table(text, .apus, padding: padding)
        let granted = ["#", "a/#", "a/+", "a/b"].filter {
            Self.allows(table, .subscribe(filter: $0, qos: 1))
        }
        #expect(granted == ["a/#"])
        #expect(Self.allows(table, .receive(topic: "a/b", qos: 1)))
    }

    @Test("a literal rule for a group matches only that subscription", arguments: [0, 100])
    func literalGroup(padding: Int) throws {
        let text = """
            default allow
            allow subscribe $share/g/a/# literal=yes
            deny subscribe $share/h/# literal=yes
            deny subscribe $share/g/#
            """
        let table = try Self.table(text, .apus, padding: padding)
        let client = ClientIdentity(plainUser: "", clientID: "c")
        let permissions = table.permissions(selection: table.selection(for: client))
        func allows(_ action: TopicAction, _ group: String, _ inner: String) -> Bool {
            let topic = ParsedTopic(
                Array(inner.utf8), .shared(.share, group: Array(group.utf8), isNamedQueue: false))
            let verdict = permissions.decide(action, topic, qos: 1, of: client)
            return verdict == .allowed(needsDeliveryCheck: false)
        }
        let filters = ["#", "a/#", "a/+", "a/b"]
        #expect(filters.filter { allows(.subscribe, "g", $0) } == ["a/#"])
        #expect(filters.filter { allows(.subscribe, "h", $0) } == ["a/#", "a/+", "a/b"])
        #expect(["a/b", "b"].filter { allows(.receive, "g", $0) } == ["a/b"])
        #expect(allows(.receive, "h", "b"))
    }

    @Test(
        "a line that would not do what it seems to is an error",
        arguments: [
            "default deny listener=a", "default allow user=a", "default allow listener=",
            "allow publish,subscribe # literal=yes", "deny publish # literal=yes",
            "deny subscribe %u/# literal=yes", "deny subscribe $replay/# literal=yes",
        ])
    func mistake(line: String) {
        #expect(throws: PolicyFileError.self) { try Self.table("default deny\n" + line, .apus) }
    }

    @Test(
        "an ACL file takes no other lines of Apus's format",
        arguments: [
            "default allow", "allow publish a listener=tcp", "deny connect user=a",
            "allow connect listener=tcp", "listener a b\ntopic a", "listener a,\ntopic a",
            "listener tcp",
        ])
    func mosquittoMistake(text: String) {
        #expect(throws: PolicyFileError.self) { try Self.table(text, .mosquitto) }
    }
}
