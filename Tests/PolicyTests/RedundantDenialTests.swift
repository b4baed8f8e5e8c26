import Base
import Policy
import TestKit
import Testing

@Suite("Warnings of denials that never change a decision")
struct RedundantDenialTests {
    private static let warning = "every decision is the same without it"
    private static let filters = ["#", "+", "a", "b", "a/#", "b/#", "a/+", "+/b", "a/b", "b/a"]
    private static let topics =
        ["a", "b", "c"].flatMap { ["\($0)", "\($0)/a", "\($0)/b", "\($0)/c", "\($0)/a/a"] }

    private static func table(_ lines: [String], _ format: AccessFormat = .apus) throws
        -> AccessTable
    {
        try StoredRules(tenant: nil, format: format, text: lines.joined(separator: "\n")).table()
    }

    /// The indexes of the lines that have a warning with this text.
    private static func warned(_ table: AccessTable, _ text: String = warning) -> Set<Int> {
        Set(
            table.warningsOfOverruledRules(path: "rules")
                .filter { $0.split(separator: text).count > 1 }
                .compactMap { Int($0.split(separator: ":")[1]).map { $0 - 1 } })
    }

    private static func isAllowed(_ verdict: AccessVerdict) -> Bool {
        if case .allowed = verdict { true } else { false }
    }

    private static func decisions(_ lines: [String], without removed: Set<Int>) throws -> [Bool] {
        let table = try table(lines.indices.filter { !removed.contains($0) }.map { lines[$0] })
        let actions: [AccessAction] =
            topics.flatMap {
                [
                    .publish(topic: $0, qos: 0, retain: false),
                    .publish(topic: $0, qos: 1, retain: false), .receive(topic: $0, qos: 1),
                ]
            } + filters.map { .subscribe(filter: $0, qos: 1) } + [.connect]
        return ["ann", "andy", "bob", "eve"].flatMap { user in
            let client = ClientIdentity(
                Principal(tenant: .standard, user: user), clientID: "c", peerAddress: "10.0.0.1")
            let permissions = table.compile(table.numbers(for: client))
            return actions.map { isAllowed(permissions.judge($0, of: client)) }
        }
    }

    @Test("exactly the denials that decide nothing get a warning", arguments: Seed.series(4))
    func randomRules(seed: Seed) throws {
        var generator = RuleGenerator(random: seed.random())
        for _ in 0..<60 {
            var lines = [generator.pick(["default deny", "default deny", "default allow"])]
            for _ in 0..<6 {
                let action = generator.pick(["publish", "publish", "subscribe"])
                let words = [
                    generator.pick(["allow", "deny"]), action, generator.pick(Self.filters),
                    generator.pick(["", "", "user=ann", "user=an*", "user=bob"]),
                    action == "publish" ? generator.pick(["", "", "qos=0", "qos=1"]) : "",
                ]
                lines.append(words.filter { !$0.isEmpty }.joined(separator: " "))
            }
            let table = try Self.table(lines)
            let (redundant, all) = (Self.warned(table), Self.warned(table, "effect"))
            let decisions = try Self.decisions(lines, without: [])
            try #require(Self.decisions(lines, without: redundant) == decisions, "\(lines)")
            // Two rules with `qos=` can cover a third together, which is a documented exception.
            guard lines.count(where: { $0.hasSuffix("qos=0") || $0.hasSuffix("qos=1") }) < 2
            else { continue }
            for (index, line) in lines.enumerated()
            where line.hasPrefix("deny") && !all.contains(index) && !line.hasSuffix(" #") {
                let without = try Self.decisions(lines, without: redundant.union([index]))
                // The topics with `$` are not among those tried.
                let isWide = line.hasPrefix("deny publish #") || line.hasPrefix("deny publish +")
                try #require(
                    without != decisions || isWide && table.isDefaultAllow, "\(index) \(lines)")
            }
        }
    }

    @Test("no warning of rules with any syntax is false", arguments: Seed.series(4))
    func anySyntax(seed: Seed) throws {
        var generator = RuleGenerator(random: seed.random())
        var removedCount = 0
        for format in AccessFormat.allCases.flatMap({ repeatElement($0, count: 10) }) {
            let table = try generator.table(format, count: 20)
            let redundant = Self.warned(table)
            removedCount += redundant.count
            for _ in 0..<10 {
                let client = generator.client()
                let numbers = table.numbers(for: client)
                let sets = [
                    numbers, numbers.filter { !redundant.contains(table.rules[$0].line - 1) },
                ]
                .map(table.compile)
                for _ in 0..<40 {
                    let topic = generator.path([], hashPercent: 0)
                    let qos = UInt8(generator.random.below(3))
                    let actions: [AccessAction] = [
                        .publish(topic: topic, qos: qos, retain: qos == 1),
                        .receive(topic: topic, qos: qos), .subscribe(filter: topic, qos: qos),
                    ]
                    for action in actions {
                        let results = sets.map { Self.isAllowed($0.judge(action, of: client)) }
                        try #require(results[0] == results[1], "\(seed) \(client) \(action)")
                    }
                }
            }
        }
        #expect(removedCount > 0)
    }

    @Test(
        "the second rule gets a warning only if no later permission depends on it",
        arguments: [
            ("deny publish,subscribe # user=guest", true), ("deny subscribe d/+/keys", true),
            ("deny subscribe # user=guest\nallow subscribe $SYS/#", true),
            ("deny publish x user=acme/ann\nallow publish x user=acme/bob", true),
            ("deny publish x user=ann\nallow publish x user=acme/ann", false),
            ("deny publish # user=guest\nallow publish $app/#", false),
            ("deny subscribe x qos=0\nallow subscribe x qos=1", false),
            ("deny publish x\ndefault allow listener=local", false),
            ("deny publish,subscribe #", false), ("deny connect user=guest", false),
            ("deny subscribe $share/g/#", false),
        ])
    func appended(text: String, isWarned: Bool) throws {
        let table = try Self.table(["default deny", "allow publish,subscribe d/%u/#", text])
        #expect(Self.warned(table) == (isWarned ? [2] : []))
    }

    @Test("a denial before the first user of mosquitto's file restricts no user")
    func mosquitto() throws {
        let lines = ["topic deny a/b", "user ann", "topic a/#", "topic deny a/c"]
        #expect(try Self.warned(Self.table(lines, .mosquitto)) == [0])
    }

    @Test("a denial that decides only within another set gets no warning")
    func laterSet() throws {
        let lines = ["user ann", "topic deny +/cmd", "topic write $app/#"]
        #expect(try Self.warned(Self.table(lines, .mosquitto)) == [])
    }
}
