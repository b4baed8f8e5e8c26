import Base
import Foundation
import MQTT
import Policy
import Queues
import Sinks
import Testing

@Suite("What is stored before an upgrade is finalized")
struct StoredFeatureTests {
    /// Every stored field of 0.6.0. Never add to this file.
    private static let releasedFields = URL(fileURLWithPath: #filePath).deletingLastPathComponent()
        .deletingLastPathComponent().appendingPathComponent("Data/0.6.0-fields.txt")

    private static let tls = #""tls": {"authoritiesFile": "a"}"#
    private static let kafka = """
        "servers": ["a:1"], \(tls), "sasl": {"mechanism": "PLAIN", "user": "u", "passwordFile": "p"}
        """
    private static let database = #""database": "d", "user": "u", "statement": "CALL p(${topic})""#

    /// Together they have every object that a definition can have.
    private static let sinks = [
        #""from": {"stream": "s"}, "http": {"url": "https://a", \#(tls)}"#,
        #""topics": "a", "mqtt": {"address": "a:1", \#(tls), "inbound": {"topics": "b"}}"#,
        #""mqtt": {"address": "a:1", "mappings": [{"topic": "a"}]}"#,
        #""topics": "a", "kafka": {\#(kafka), "topic": "t"}"#,
        #""topics": "a", "postgres": {"address": "a", \#(database), \#(tls)}"#,
        #""topics": "a", "republish": {"topic": "b"}"#,
        #""topics": "a", "custom": {"name": "c"}"#,
    ]
    private static let sources = [
        #""mqtt": {"address": "a:1", \#(tls), "mappings": [{"topic": "a", "direction": "in"}]}"#,
        #""topics": "a", "kafka": {\#(kafka)}"#,
    ]

    private static func definition(_ fields: String, _ role: StoredConnector.Role = .sink) throws
        -> ConnectorDefinition
    {
        try ConnectorDefinition(role, name: "n", json: Array("{\(fields)}".utf8))
    }

    private static func sink(_ fields: String) throws -> StoredChange {
        try .put(definition(#""topics": "a", "# + fields).record(number: 1))
    }

    private static func rules(_ text: String) throws -> StoredChange {
        try .put(StoredRules(tenant: nil, text: text + "\ndefault deny"))
    }

    private static func group(_ edit: (inout StoredGroup) -> Void) throws -> StoredChange {
        var group = StoredGroup("g", in: .standard, filter: "a")
        edit(&group)
        return try .put(group)
    }

    /// For each field that came after 0.6.0, a change that uses it.
    private static func laterFields() throws -> [String: StoredChange] {
        var changes = [
            "StoredGroup deliveriesMax": try group { $0.deliveriesMax = 2 },
            "StoredGroup acknowledgementTimeout": try group {
                $0.acknowledgementTimeout = .seconds(1)
            },
            "RuleCondition listener": try rules("allow publish a listener=tcp"),
            "RuleCondition literal": try rules("deny subscribe # literal=yes"),
            "sink outageMaxAge": try sink(#""outageMaxAge": "5s", "http": {"url": "http://a"}"#),
            "sink outageQoS0Only": try sink(
                #""outageQoS0Only": false, "http": {"url": "http://a"}"#),
            "sink http.syntax": try sink(#""http": {"url": "http://a", "syntax": null}"#),
            "sink postgres.address=list": try sink(
                #""postgres": {"address": "a,b", \#(database)}"#),
        ]
        let named = try sink(#""http": {"url": "http://a", "syntax": "text", "body": "b"}"#)
        for syntax in ["text", "json", "lineProtocol", "prometheus", "csv", "tsv", "xml", "form"] {
            changes["sink http.syntax=" + syntax] = named
        }
        for (number, name) in [(205, "CompatibleWithRelease6"), (206, "RefuseWhenQueuesFull")] {
            var settings = TenantOverrides()
            try settings.set(name, to: "false")
            changes["setting \(number) \(name)"] = try StoredChange.put(
                StoredTenant(name: .standard, settings: settings))
        }
        var record = try definition(#""topics": "a", "http": {"url": "http://a"}"#).record(
            number: 1)
        record.overridesOrigin = true
        changes["StoredConnector overridesOrigin"] = try StoredChange.put(record)
        record.overridesOrigin = false
        record.handover = SinkHandover(
            StoredStream("s", in: .standard, number: 1, topics: []), leavingWith: nil)
        changes["StoredConnector handover"] = try StoredChange.put(record)
        return changes
    }

    private static func currentFields() throws -> Set<String> {
        let password = PasswordEntry.sha512(salt: [], hash: [])
        let records: [Any] = [
            StoredTenant(name: .standard, settings: TenantOverrides()),
            StoredUser(tenant: .standard, name: "u", password: password),
            StoredRules(tenant: nil, text: ""), StoredBan(tenant: nil, target: .client("c")),
            StoredAPIKey(tenant: nil, name: "k", role: .admin, digest: [], createdAt: .zero),
            try definition(sinks[0]).record(number: 1), StoredGroup("g", in: .standard, filter: ""),
            StoredStream("s", in: .standard, number: 1, topics: []),
        ]
        #expect(records.count == StoredKind.allCases.count)
        var fields = records.flatMap { record in
            Mirror(reflecting: record).children.map { "\(type(of: record)) \($0.label ?? "")" }
        }
        let choices: [[Any]] = [
            APIRole.allCases, AccessFormat.allCases, RuleCondition.allCases, TopicPrefix.allCases,
            TemplateFunction.allCases, SlowConsumerPolicy.allCases, StoredConnector.Role.allCases,
        ]
        fields += choices.joined().map { "\(type(of: $0)) \($0)" }
        fields += (UInt8.min...UInt8.max).map { "strategy \(GroupStrategy(code: $0))" }
        fields += SettingTable.rows.map { "setting \($0.number) \($0.name)" }
        for (role, samples) in [(StoredConnector.Role.sink, sinks), (.source, sources)] {
            for sample in samples {
                fields += try definition(sample, role).terms.known.map { "\(role) \($0)" }
            }
        }
        return Set(fields)
    }

    private static func obstacle(
        to change: StoredChange, in version: ClusterVersion = .budgets,
        after old: StoredChange? = nil
    ) -> ClusterVersion? {
        var stored = StoredConfiguration()
        if let old { _ = stored.apply([old]) { _, _ in } }
        return UpgradeGate(active: version, stored).obstacle(to: change)?.version
    }

    @Test("every stored field is one of 0.6.0, or waits for its cluster version")
    func complete() throws {
        let text = try String(contentsOf: Self.releasedFields, encoding: .utf8)
        let released = Set(text.split(separator: "\n").map(String.init))
        let (current, later) = (try Self.currentFields(), try Self.laterFields())
        #expect(released.subtracting(current).sorted() == [])
        for field in current.subtracting(released).sorted() {
            let isGated = later[field].map { Self.obstacle(to: $0) != nil } ?? false
            #expect(
                isGated,
                "give '\(field)' its cluster version in StoredFeature, and a change in laterFields")
        }
        for change in later.values {
            #expect(Self.obstacle(to: change, in: VersionRange.supported.newest) == nil)
        }
    }

    @Test("each term with a version exists")
    func terms() throws {
        let current = try Self.currentFields()
        #expect(StoredFeature.terms.keys.filter { !current.contains("sink " + $0) } == [])
    }

    @Test(
        "a rule that 0.6.0 would refuse or ignore waits",
        arguments: [
            ("deny publish $delayed/#", true), ("deny subscribe $stream/s/secret", true),
            ("deny subscribe $replay/#", true), ("allow subscribe $share/g/#", true),
            ("deny subscribe $stream/s", false), ("allow publish $delayed/#", false),
            ("deny subscribe $SYS/#", false),
        ])
    func prefixes(rule: String, waits: Bool) throws {
        #expect(Self.obstacle(to: try Self.rules(rule)) == (waits ? .definitions : nil))
    }

    @Test("rules that 0.6.0 has stored remain editable, but gain no later feature")
    func kept() throws {
        let old = try Self.rules("deny publish $delayed/#")
        let edited = try Self.rules("deny publish $delayed/#\ndeny publish a")
        #expect(Self.obstacle(to: edited, after: old) == nil)
        let extended = try Self.rules("deny publish $delayed/#\ndeny publish a listener=tcp")
        #expect(Self.obstacle(to: extended, after: old) == .definitions)
    }

    @Test("a sink's field waits for its own version, and a header of that name does not")
    func sinkFields() throws {
        let http = #""http": {"url": "http://a", "headers": {"syntax": "b"}}"#
        let blocking = try Self.sink(#""deadLetters": {"blockAfter": 3}, "# + http)
        #expect(Self.obstacle(to: blocking, in: .isolation) == .budgets)
        #expect(Self.obstacle(to: blocking) == nil)
        #expect(Self.obstacle(to: try Self.sink(http), in: .isolation) == nil)
        #expect(Self.obstacle(to: try Self.sink(http), in: .rollingUpgrades) == .isolation)
    }
}
