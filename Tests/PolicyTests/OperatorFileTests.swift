import Base
import Policy
import Testing

@Suite("Operators' text files")
struct OperatorFileTests {
    /// The kinds of file that share one reader.
    enum Kind: CaseIterable {
        case rules
        case mosquitto
        case bans
        case passwords
        case keys

        var sample: String {
            switch self {
            case .rules: "default allow\ndeny publish secret user=bob\n"
            case .mosquitto: "user bob\ntopic write open\n"
            case .bans: "user bob\nclient c\n"
            case .passwords: "bob:\(PasswordTests.valid)\nann:\(PasswordTests.valid)\n"
            case .keys:
                ["a", "b"].map { (APIKeyTable.line(name: $0, key: $0) ?? "") + "\n" }.joined()
            }
        }

        /// Returns true if `bytes` loads and has the same effect as `sample`.
        func matchesSample(_ bytes: [UInt8]) throws(PolicyFileError) -> Bool {
            switch self {
            case .rules, .mosquitto:
                let table =
                    self == .rules
                    ? try AccessFileDecoder.decode(bytes, path: "f")
                    : try MosquittoAccessDecoder.decode(bytes, path: "f")
                return publishes(table, "open") && !publishes(table, "secret")
            case .bans:
                let table = try BanFileDecoder.decode(bytes, path: "f")
                return table.bans(AccessRuleTests.client("x", "bob"), .zero)
                    && table.bans(AccessRuleTests.client("c"), .zero)
            case .passwords:
                return Set(try PasswordTable(bytes, path: "f").entries.keys) == ["bob", "ann"]
            case .keys:
                let table = try APIKeyTable(bytes, path: "f")
                return table.name(of: "a") == "a" && table.name(of: "b") == "b"
            }
        }
    }

    static func publishes(
        _ table: AccessTable, _ topic: String,
        as client: ClientIdentity = AccessRuleTests.client("x", "bob")
    ) -> Bool {
        table.compile(table.numbers(for: client))
            .judge(.publish(topic: topic, qos: 0, retain: false), of: client)
            == .allowed(needsDeliveryCheck: false)
    }

    @Test(
        "line endings, whitespace and a byte order mark do not change a file's meaning",
        arguments: Kind.allCases)
    func savedForms(kind: Kind) throws {
        let text = kind.sample
        var forms = ["\u{FEFF}" + text, String(text.dropLast()), "  " + text]
        for ending in [
            "\r\n", "\r", "\r\r\n", " \n", "\t\n\t", "\u{A0}\n\u{A0}", "\n\n  \n", "\u{200B}\n",
            "\n\u{FEFF}", "\n  # it’s a \"comment\n", "\u{3000}\n", "\n\u{1A}",
        ] {
            forms.append(text.replacing("\n", with: ending))
        }
        forms += ["\t", "   ", "\u{A0}", "\u{202F}"].map { text.replacing(" ", with: $0) }
        for form in forms {
            #expect(try kind.matchesSample(Array(form.utf8)), "\(form.debugDescription)")
        }
        #expect(try kind.matchesSample([0x23, 0xE9, 0x0A] + text.utf8), "a Latin-1 comment")
    }

    @Test(
        "UTF-16 and UTF-32 are read, and an error names other encodings", arguments: Kind.allCases)
    func encodings(kind: Kind) throws {
        let bytes = Array(kind.sample.utf8)
        let little: [UInt8] = bytes.flatMap { byte -> [UInt8] in [byte, 0] }
        let big: [UInt8] = bytes.flatMap { byte -> [UInt8] in [0, byte] }
        let wide: [UInt8] = bytes.flatMap { byte -> [UInt8] in [byte, 0, 0, 0] }
        for form in [[0xFF, 0xFE] + little, [0xFE, 0xFF] + big, little, big, wide] {
            #expect(try kind.matchesSample(form))
        }
        let forms: [([UInt8], String)] = [
            (little + [0x61], "is not valid UTF-16"), (bytes + little, "f:3: contains a NUL"),
            (bytes + [0xE9], "f:3: is not UTF-8"),
        ]
        for (form, words) in forms {
            let error = #expect(throws: PolicyFileError.self) { try kind.matchesSample(form) }
            #expect(error?.description.contains(words) == true, "\(error?.description ?? "")")
        }
    }

    @Test("the text of stored rules is never taken for UTF-16, which other nodes could not read")
    func storedText() {
        let text = "default allow".map { "\($0)\0" }.joined()
        #expect(StoredRules(tenant: nil, text: text).problem?.contains("NUL") == true)
    }

    static let mistakes: [(Kind, String, String)] = [
        (.rules, "allow publish a/# username=alice", "did you mean 'user'?"),
        (.rules, "allow publish a/# clientid=c", "did you mean 'client'?"),
        (.rules, "allow publish a/# users=alice", "did you mean 'user'?"),
        (.rules, "allow publish a/# User=alice", "did you mean 'user'?"),
        (.rules, "allow publish a/b=c", "in double quotes"),
        (.rules, "allow publish a/# user = alice", "user=VALUE"),
        (.rules, "allow publish a/# user:alice", "user=VALUE"),
        (.rules, "allow publish a/# ip:10.0.0.1", "network=VALUE"),
        (.rules, "allow publish a/# user=alice, bob", "empty value"),
        (.rules, "allow publish a/# user=", "empty value"),
        (.rules, "allow publish a/# user=\"alice, bob\"", "next to a comma"),
        (.rules, "deny publish a/# user=alice bob", "after a condition"),
        (.rules, "deny publish a/# user==alice", "has the value"),
        (.rules, "deny publish a/# client=*-test", "a prefix followed by *"),
        (.rules, "deny publish a/# tenant=acme/bob", "not a valid tenant"),
        (.rules, "deny publish subscribe a/#", "among its topic filters"),
        (.rules, "deny publish a/b, c/d", "comma"), (.rules, "Deny publish a", "mean 'deny'?"),
        (.rules, "deny read a", "mean 'subscribe'?"), (.rules, "topic read a", "mosquitto"),
        (.rules, "deny publish “a/b”", "curly quotes"), (.rules, "deny publish 'a'", "single"),
        (.rules, "deny publish \"a”", "curly quotes"), (.rules, "deny publish a/${id}", "%c"),
        (.rules, "deny publish a\u{200B}/b", "U+200B"),
        (.mosquitto, "topic Deny secret/#", "did you mean 'deny'?"),
        (.mosquitto, "topic two words", "needs an access type"),
        (.mosquitto, "topic deny “secret”", "curly quotes"),
        (.mosquitto, "usr bob", "did you mean 'user'?"), (.bans, "user “bob”", "curly quotes"),
        (.bans, "clientid c", "did you mean 'client'?"),
        (.bans, "user bob untill=2030-01-01", "did you mean 'until'?"),
        (.bans, "user bob tenant=a tenant=b", "twice"), (.bans, "user tenant=a", "of a name"),
        (.passwords, "“carl”:x", "curly quotes"), (.keys, "c:sha256:12", "NAME:sha256:DIGEST"),
    ]

    @Test("a mistake is an error with its line and a remedy", arguments: mistakes)
    func mistake(kind: Kind, line: String, words: String) {
        let error = #expect(throws: PolicyFileError.self) {
            try kind.matchesSample(Array((kind.sample + line).utf8))
        }
        #expect(error?.line == 3)
        #expect(error?.description.contains(words) == true, "\(error?.description ?? "")")
    }

    @Test(
        "topics that only resemble a condition stay valid",
        arguments: [
            ("user/alice", "user/alice"), ("a users/list", "users/list"), ("a \"k=v\"", "k=v"),
            ("a clients/+/state", "clients/1/state"), ("a network/status", "network/status"),
            ("a \"user/alice\"", "user/alice"), ("user=bob a/#", "a/b"), ("a user/%u", "user/bob"),
            ("a user=\"\",bob", "a"), ("a user=ann user=bob", "a"),
        ])
    func validFilters(rule: String, topic: String) throws {
        let text = "default deny\nallow publish \(rule)"
        #expect(Self.publishes(try AccessFileDecoder.decode(Array(text.utf8), path: "f"), topic))
    }

    @Test("denying publish to # covers topics that begin with $, and allowing it does not")
    func dollarTopics() throws {
        for text in ["default allow\ndeny publish #", "default deny\nallow publish #"] {
            let table = try AccessFileDecoder.decode(Array(text.utf8), path: "f")
            #expect(!Self.publishes(table, "$app/x"))
        }
    }

    @Test("tenant/user in rules and bans matches that user of that tenant")
    func qualifiedUsers() throws {
        let text = """
            default deny
            allow publish exact user=acme/bob
            allow publish prefix user=acme/*
            allow publish short user=ac*
            """
        let rules = try AccessFileDecoder.decode(Array(text.utf8), path: "f")
        let bans = try BanFileDecoder.decode(Array("user acme/bob".utf8), path: "f")
        for (tenant, user) in [("acme", "bob"), ("acme", "ann"), ("other", "bob")] {
            let client = AccessRuleTests.client("c", user, tenant: tenant)
            let isBob = tenant == "acme" && user == "bob"
            #expect(Self.publishes(rules, "exact", as: client) == isBob)
            #expect(Self.publishes(rules, "prefix", as: client) == (tenant == "acme"))
            #expect(!Self.publishes(rules, "short", as: client))
            #expect(bans.bans(client, .zero) == isBob)
        }
    }

    @Test("a file without entries loads, admits nothing and warns", arguments: ["", "# none\n"])
    func emptyFiles(text: String) throws {
        let bytes = Array(text.utf8)
        for table in [
            try AccessFileDecoder.decode(bytes, path: "f"),
            try MosquittoAccessDecoder.decode(bytes, path: "f"),
        ] {
            #expect(!Self.publishes(table, "a") && table.warnings.messages.count == 1)
        }
        #expect(try PasswordTable(bytes, path: "f").warnings.messages.count == 1)
        let keys = try APIKeyTable(bytes, path: "f")
        #expect(!keys.isEmpty && keys.name(of: "") == nil)
    }

    @Test("suspicious but valid lines give a bounded number of warnings")
    func warnings() throws {
        let text = "default allow\n" + String(repeating: "deny publish secret/*\n", count: 50)
        let messages = try AccessFileDecoder.decode(Array(text.utf8), path: "f").warnings.messages
        #expect(messages.count == FileWarnings.countMax + 1)
        #expect(messages.first?.hasPrefix("f:2: ") == true)
        let bans = try BanFileDecoder.decode(Array("client dev-*".utf8), path: "f")
        #expect(bans.warnings.messages.count == 1)
    }
}
