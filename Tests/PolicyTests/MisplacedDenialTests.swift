import Base
import Policy
import TestKit
import Testing

@Suite("Refusal of denials that come after the permission that they aim at")
struct MisplacedDenialTests {
    /// `;` separates the lines. The default is the last line.
    private static func table(_ text: String, default effect: String = "deny") throws -> AccessTable
    {
        let lines = text.split(separator: ";").map(String.init) + ["default \(effect)"]
        return try StoredRules(tenant: nil, text: lines.joined(separator: "\n")).table()
    }

    @Test(
        "an idle denial that aims at an earlier permission is found",
        arguments: [
            "allow publish,subscribe a/#; deny subscribe a/secret/# user=guest",
            "allow publish,subscribe a/#; deny publish,subscribe # user=guest",
            "allow publish,subscribe a/#; deny publish #",
            "allow publish a/#; deny publish,subscribe a/+/commands user=guest",
            "allow publish a/#; deny publish a/# retain=yes",
            "allow subscribe users/%u/#; deny subscribe users/%u/secret",
            "allow publish dev-%c/#; deny publish dev-7/#",
            "allow publish $app/#; deny publish # user=guest",
            "allow subscribe #; deny subscribe # literal=yes",
            "allow connect client=pump-*; deny connect client=pump-7",
            "allow subscribe $share/g/#; deny subscribe $share/g/a",
            "allow publish a/# user=bob; deny publish a/# user=bob",
            "allow publish a/# user=bob; deny publish a/# user=bob,eve",
            "allow publish a/# user=b*; deny publish # user=bob",
            "allow publish a/#; deny publish a/#",
            "allow publish,subscribe #; deny publish,subscribe #",
            "allow connect user=bob; deny connect user=bob",
            "allow publish a/# user=ann,bob; deny publish a/b user=bob,eve",
        ])
    func misplaced(text: String) throws {
        let found = MisplacedDenial.all(in: try Self.table(text))
        #expect(found.map { [$0.allowLine, $0.line] } == [[1, 2]])
    }

    @Test(
        "a denial that decides something, or misleads nobody, is not found",
        arguments: [
            "deny subscribe a/secret; allow subscribe a/#",
            "deny subscribe a/secret; allow subscribe a/#; deny subscribe a/secret",
            "allow publish,subscribe a/#; deny publish,subscribe #",
            "allow publish,subscribe a/#; deny publish #; deny subscribe #",
            "allow subscribe a $SYS/#; deny subscribe #",
            "allow subscribe #; deny subscribe %c/secret; allow subscribe $app/#",
            "allow publish #; deny publish +/secret; allow publish $app/#",
            "allow publish a/+/x; deny publish a/b/#; allow publish a/#",
            "allow publish a/#; deny publish b/# user=guest",
            "allow publish a/# qos=0; deny publish a/b qos=1",
            "allow publish %u/status; deny publish firmware/update",
            "allow publish dev-%c/#; deny publish admin/#",
            "allow publish users/%u/#; deny publish users/+/#",
            "allow subscribe #; deny subscribe $SYS/#",
            "allow subscribe #; deny subscribe $share/g/#",
            "allow subscribe a/#; deny subscribe # literal=yes",
            "allow publish a/# user=bob; deny publish a/#",
            "allow publish,subscribe # user=admin; deny publish,subscribe #",
            "allow publish a/# user=bob; deny publish a/# user=eve",
            "allow publish a/b user=bob; deny publish a/# user=bob; allow publish #",
            "allow connect client=%u; deny connect",
            "allow publish a/# listener=tcp; deny publish a/b",
            "allow publish a/# user=ann; deny publish a/b",
            "allow publish a/b user=guest; deny publish,subscribe # user=guest",
            "allow publish a/# user=bob; deny publish a/# client=phone",
            "allow publish a/b qos=1; deny publish a/# qos=1",
            "allow publish,subscribe # user=admin; deny subscribe a/secret/#",
            "allow publish a/# network=10.0.0.0/8; deny publish a/# user=guest",
            "allow subscribe a/# user=bob; deny publish,subscribe a/# user=bob",
            "allow publish a/b user=bob; deny publish a/# user=bob,eve",
            "allow publish #; allow subscribe #; deny publish,subscribe #",
            "allow subscribe $share/g/# user=ann; deny subscribe $share/g/#",
        ])
    func harmless(text: String) throws {
        #expect(MisplacedDenial.all(in: try Self.table(text)).isEmpty)
    }

    @Test("a denial that several permissions overrule together is found")
    func severalPermissions() throws {
        let text = "allow publish a user=bob; allow publish b user=bob; deny publish a b user=bob"
        #expect(MisplacedDenial.all(in: try Self.table(text)).map(\.line) == [3])
    }

    @Test("with default allow, only a denial that the permission covers is found")
    func defaultAllow() throws {
        let text = "allow publish a/#; deny publish a/b; deny publish +/c"
        #expect(MisplacedDenial.all(in: try Self.table(text, default: "allow")).map(\.line) == [2])
    }

    @Test("the error names both lines, and leaves out a line that is already stored")
    func stored() throws {
        let old = try Self.table("allow publish a/#; deny publish a/b")
        let new = try Self.table("allow publish x; allow publish a/#; deny publish a/b")
        try MisplacedDenial.refuse(in: new, path: "f", besides: old)
        let more = try Self.table("allow publish a/#; deny publish a/b; deny publish a/c")
        let error = #expect(throws: PolicyFileError.self) {
            try MisplacedDenial.refuse(in: more, path: "f", besides: old)
        }
        #expect(error?.line == 3 && error?.remedy.hasSuffix("move it above line 1") == true)
    }

    @Test("a new permission above a stored denial that had an effect is refused")
    func overruledLater() throws {
        let old = try Self.table("deny subscribe q/s; allow subscribe q/#")
        let new = try Self.table("allow subscribe q/#; deny subscribe q/s; allow subscribe q/#")
        let error = #expect(throws: PolicyFileError.self) {
            try MisplacedDenial.refuse(in: new, path: "f", besides: old)
        }
        #expect(error?.line == 2)
    }

    @Test("removing all found rules changes no decision", arguments: Seed.series(40))
    func anySyntax(seed: Seed) throws {
        var generator = RuleGenerator(random: seed.random())
        var foundCount = 0
        for _ in 0..<30 {
            let table = try generator.table(.apus, count: 20)
            let found = MisplacedDenial.all(in: table).map(\.line)
            foundCount += found.count
            for _ in 0..<10 where !found.isEmpty {
                let client = generator.client()
                let numbers = table.numbers(for: client)
                let sets = [numbers, numbers.filter { !found.contains(table.rules[$0].line) }]
                    .map(table.compile)
                for _ in 0..<30 {
                    let topic = generator.path([], hashPercent: 0)
                    let qos = UInt8(generator.random.below(3))
                    let actions: [AccessAction] = [
                        .publish(topic: topic, qos: qos, retain: qos == 1), .connect,
                        .receive(topic: topic, qos: qos), .subscribe(filter: topic, qos: qos),
                    ]
                    for action in actions {
                        let results = sets.map {
                            if case .allowed = $0.judge(action, of: client) { true } else { false }
                        }
                        try #require(results[0] == results[1], "\(seed) \(client) \(action)")
                    }
                }
            }
        }
        #expect(foundCount > 0)
    }
}
