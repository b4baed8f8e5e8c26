import Base
import Policy
import TestKit
import Testing

/// Compares the index of a large table with reading its rules in order.
@Suite("Indexed access rules")
struct RuleIndexTests {
    @Test(
        "too many rules are refused before any is parsed",
        arguments: [AccessFormat.apus, .mosquitto])
    func count(format: AccessFormat) {
        let rule = format == .apus ? "allow publish a\n" : " topic read a\n"
        let text =
            "nonsense\n# allow\n"
            + String(repeating: "\u{A0}" + rule, count: AccessTable.rulesMax + 1)
        let problem = StoredRules(tenant: nil, format: format, text: text).problem
        #expect(problem?.contains("exceeds the limit of 100000 rules") == true, "\(problem ?? "")")
    }

    @Test("every verdict equals that of the rules in order", arguments: Seed.series(6))
    func verdicts(seed: Seed) throws {
        var generator = RuleGenerator(random: seed.random())
        var indexedCount = 0
        for format in AccessFormat.allCases + AccessFormat.allCases {
            let table = try generator.table(format)
            for _ in 0..<15 {
                let client = generator.client()
                let indexed = table.permissions(selection: table.selection(for: client))
                let listed = table.compile(table.numbers(for: client))
                if indexed.indexCost > 0 { indexedCount += 1 }
                #expect(indexed.indexCost / 8 <= table.comparisonsMax)
                for _ in 0..<100 {
                    let topic = generator.path([], hashPercent: 0)
                    let filter = generator.path(["+", "+", "+"], hashPercent: 25)
                    let qos = UInt8(generator.random.below(3))
                    let results = [indexed, listed].map {
                        Self.results($0, client, topic: topic, filter: filter, qos: qos)
                    }
                    try #require(
                        results[0] == results[1], "\(seed) \(format) \(client) \(topic) \(filter)")
                }
            }
        }
        #expect(indexedCount >= 30)
    }

    @Test("the cluster's copy of a rule file changes no decision", arguments: Seed.series(6))
    func copyOfFile(seed: Seed) throws {
        var generator = RuleGenerator(random: seed.random())
        for format in AccessFormat.allCases {
            for count in [3, 8, 20, 150] {
                let table = try generator.table(format, count: count)
                for _ in 0..<10 {
                    let client = generator.client()
                    let alone = table.permissions(selection: table.selection(for: client))
                    let both = CompiledPermissions(
                        table, of: client, within: alone, needsCallback: false)
                    for _ in 0..<40 {
                        let topic = generator.path([], hashPercent: 0)
                        let filter = generator.path(["+", "+", "+"], hashPercent: 25)
                        let results = [alone, both].map {
                            Self.results($0, client, topic: topic, filter: filter, qos: 1)
                        }
                        try #require(
                            results[0] == results[1],
                            "\(seed) \(format) \(client) \(topic) \(filter)")
                    }
                }
            }
        }
    }

    @Test("beside mosquitto's file, each set limits deliveries, and a tenant's stays strict")
    func setsThatDiffer() throws {
        func table(_ text: String, of tenant: TenantName? = nil) throws -> AccessTable {
            try StoredRules(tenant: tenant, format: .mosquitto, text: text).table()
        }
        let client = ClientIdentity(
            Principal(tenant: .standard, user: "ann"), clientID: "a", peerAddress: "10.0.0.1")
        let text = "pattern read b\npattern read c"
        var trial = RuleTrial(client)
        trial.tables[.file] = try table("pattern read a\npattern read b")
        trial.tables[.cluster] = try table(text)
        #expect(trial.decide(.subscribe(filter: "#", qos: 1)).isPartial)
        #expect(
            ["a", "b", "c"].filter { trial.decide(.receive(topic: $0, qos: 1)).isAllowed } == ["b"])
        trial.tables[.tenant] = try table(text, of: .standard)
        #expect(!trial.decide(.subscribe(filter: "#", qos: 1)).isAllowed)
    }

    private static func results(
        _ permissions: CompiledPermissions, _ client: ClientIdentity, topic: String, filter: String,
        qos: UInt8
    ) -> [AccessVerdict] {
        let actions: [AccessAction] = [
            .connect, .publish(topic: topic, qos: qos, retain: false),
            .publish(topic: topic, qos: qos, retain: true), .receive(topic: topic, qos: qos),
            .subscribe(filter: filter, qos: qos), .subscribe(filter: topic, qos: qos),
        ]
        let shared = client.withAccessIdentity(format: permissions.format) { identity in
            Array(filter.utf8).withRawSpan {
                permissions.authorizeSubscribe($0, qos: qos, isShared: true, identity)
            }
        }
        let isRoutine = client.withAccessIdentity(format: permissions.format) { identity in
            Array(topic.utf8).withRawSpan { permissions.filtersRoutinely($0, qos: qos, identity) }
        }
        let flags = [permissions.allowsEveryPublish, permissions.allowsEveryReceive, isRoutine]
        return actions.map { permissions.judge($0, of: client) } + [shared]
            + flags.map { .allowed(needsDeliveryCheck: $0) }
    }

    private static func table(_ line: String, count: Int = 2_000) throws -> AccessTable {
        let parts = line.split(separator: "N", omittingEmptySubsequences: false)
        let lines = (0..<count).map { parts.joined(separator: "\($0)") + "\n" }
        return try AccessFileDecoder.decode(
            Array(("default deny\n" + lines.joined()).utf8), path: "rules")
    }

    @Test(
        "a check of many rules that differ in a level or a name takes few comparisons",
        arguments: [
            "allow subscribe site/N/devices/%c/#", "allow publish,subscribe devices/%c/+/N",
            "deny publish +/N/#", "deny subscribe a/N client=cN",
            "allow publish a user=bob client=cN",
            "allow publish a user=uN client=app*", "allow publish N client=siteN-*",
            "allow publish N user=bob",
        ])
    func cheap(line: String) throws {
        #expect(try Self.table(line).comparisonsMax < 10)
    }

    @Test(
        "rules that one check must all read exceed a tenant's limit",
        arguments: [
            "deny subscribe site/N/secret", "allow publish a/%c-N", "allow publish a",
            "allow publish a user=bob,uN",
        ])
    func costly(line: String) throws {
        #expect(try Self.table(line).comparisonsMax > StoredLimits.tenantRuleComparisonsMax)
        #expect(try Self.table(line, count: 200).comparisonsMax < 400)
    }

    @Test("a client with a rule of its own refers to the common rules instead of copying them")
    func sharing() throws {
        let rules = try Self.table("allow publish common/N").rules
        let own = try Self.table("allow publish own/N client=cN").rules
        let table = AccessTable(rules + own, isDefaultAllow: false)
        let client = ClientIdentity(
            Principal(tenant: .standard, user: "u"), clientID: "c7", peerAddress: "")
        let selection = table.selection(for: client)
        let permissions = table.permissions(selection: selection)
        #expect(selection.count == 2 && permissions.indexCost > 0)
        let allowed = ["common/1999", "own/7", "own/8"].filter {
            permissions.judge(.publish(topic: $0, qos: 0, retain: false), of: client)
                == .allowed(needsDeliveryCheck: false)
        }
        #expect(allowed == ["common/1999", "own/7"])
    }
}
