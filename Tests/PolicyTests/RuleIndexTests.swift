import Base
import Policy
import TestKit
import Testing

/// Compares the index of a large table with reading its rules in order.
@Suite("Indexed access rules")
struct RuleIndexTests {
    /// Makes rules, clients and topics from few words, so that they often match.
    private struct Generator {
        static let names = ["a", "b", "ab", "a/b", "a/", "", "$x", "a+", "\u{E9}", "e\u{301}"]
        static let words = ["a", "b", "ab", "c", "", "$x", "xa", "acme"]
        static let conditions = [
            "user=a", "user=b,ab", "user=a*", "user=acme/a", "user=acme/*", "client=a", "client=*",
            "client=a*,b", "client=ab*", "tenant=acme", "tenant=d*", "network=10.0.0.0/8",
            "client=\u{E9}*", "client=e\u{301}*", "user=\u{E9}",
        ]

        var random: SeededRandom

        mutating func pick(_ items: [String]) -> String { items[random.below(items.count)] }

        mutating func path(_ extras: [String], hashPercent: Int) -> String {
            var levels = (0..<1 + random.below(4)).map { _ in pick(Self.words + extras) }
            if random.chance(percent: 3) { levels = Array(repeating: "a", count: 15) + levels }
            if random.chance(percent: hashPercent) {
                // A short pattern with # would decide most checks.
                if levels.count > 2 || random.chance(percent: 20) { levels.removeLast() }
                levels.append("#")
            }
            return levels == [""] ? "a" : levels.joined(separator: "/")
        }

        mutating func table(_ format: AccessFormat) throws -> AccessTable {
            var lines = format == .apus ? [pick(["default allow", "default deny"])] : []
            for _ in 0..<150 { lines.append(format == .apus ? rule() : mosquittoLine()) }
            return try StoredRules(tenant: nil, format: format, text: lines.joined(separator: "\n"))
                .table()
        }

        private mutating func rule() -> String {
            var words = [pick(["allow", "deny"])]
            if random.chance(percent: 3) { return "\(words[0]) connect \(pick(Self.conditions))" }
            words.append(pick(["publish", "subscribe", "publish,subscribe"]))
            for _ in 0...random.below(2) {
                let extras = ["+", "+", "%c", "%u", "%t", "x%c", "%u%c"]
                words.append("\"\(path(extras, hashPercent: 20))\"")
            }
            for _ in 0..<2 where random.chance(percent: 25) { words.append(pick(Self.conditions)) }
            if random.chance(percent: 20) { words.append(pick(["qos=0", "qos=1", "qos=0,2"])) }
            if random.chance(percent: 10) { words.append(pick(["retain=yes", "retain=no"])) }
            return words.joined(separator: " ")
        }

        private mutating func mosquittoLine() -> String {
            if random.chance(percent: 3) { return "user " + pick(["a", "b", "a/b"]) }
            let access = pick(["read", "write", "readwrite", "deny"])
            return random.chance(percent: 30)
                ? "topic \(access) \(path(["+"], hashPercent: 20))"
                : "pattern \(access) \(path(["+", "%c", "%u", "x%c"], hashPercent: 20))"
        }

        mutating func client() -> ClientIdentity {
            let tenant = TenantName(pick(["acme", "default"])) ?? .standard
            return ClientIdentity(
                Principal(tenant: tenant, user: pick(Self.names)), clientID: pick(Self.names),
                peerAddress: pick(["10.0.0.1", "192.0.2.1"]))
        }
    }

    @Test("every verdict equals that of the rules in order", arguments: Seed.series(6))
    func verdicts(seed: Seed) throws {
        var generator = Generator(random: seed.random())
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
        let flags = [permissions.allowsEveryPublish, permissions.allowsEveryReceive]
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
