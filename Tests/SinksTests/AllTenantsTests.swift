import Base
import Policy
import Sinks
import Testing

@Suite struct AllTenantsTests {
    private static let http = #""http": {"url": "http://h/"}"#
    private static let bridge = #""mqtt": {"address": "h:1""#
    private static let kafka = #""kafka": {"servers": "h:1""#
    private static let postgres = #""postgres": {"address": "h", "database": "d", "user": "u""#

    private func sink(_ members: String, tenant: String = "*") throws(DefinitionError)
        -> SinkDefinition
    {
        let json = #"{"tenant": "\#(tenant)", "topics": "a/#", \#(members)}"#
        return try SinkDefinition(name: "s", json: Array(json.utf8))
    }

    private func preview(_ sink: SinkDefinition) -> String {
        var message = SinkMessage(topic: Array("a/b".utf8), payload: Array("1".utf8))
        message.tenant = TenantName("acme")
        return String(decoding: sink.preview(message), as: UTF8.self)
    }

    private static let refusals: [(members: String, field: String)] = [
        (http + #", "from": {"stream": "x"}"#, "from"),
        (http + #", "retained": true"#, "retained"),
        (http + #", "outageMaxAge": "10s""#, "outageMaxAge"),
        (postgres + #", "table": "t", "progressTable": "p"}"#, "postgres.progressTable"),
        (bridge + #", "inbound": {"topics": "b"}}"#, "mqtt.inbound"),
        (bridge + #", "mappings": [{"topic": "a/#", "direction": "both"}]}"#, "mqtt.mappings"),
        (bridge + #", "stateTopic": "x"}"#, "mqtt.stateTopic"),
        (bridge + #", "remoteStateTopic": "x"}"#, "mqtt.remoteStateTopic"),
        (bridge + #", "resendRetained": true}"#, "mqtt.resendRetained"),
        (#""republish": {"topic": "${tenant}/${topic}"}"#, "republish.tenant"),
        (#""republish": {"tenant": "*", "topic": "x"}"#, "republish.tenant"),
        (#""republish": {"tenant": "p", "topic": "${tenant}${topic}"}"#, "republish.topic"),
        (bridge + #", "topic": "${topic[0]}:${tenant}"}"#, "mqtt.topic"),
        (bridge + #", "topic": "${topic}/${tenant}/${topic[1:]}"}"#, "mqtt.topic"),
        (kafka + #", "topic": "${tenant}.${topic[0]}"}"#, "kafka.topic"),
        (kafka + #", "topic": "t", "key": "${tenant}-${clientID}"}"#, "kafka.key"),
        (#""http": {"url": "http://h/${tenant}_${clientID}"}"#, "http.url"),
    ]

    @Test("a field that needs one tenant, or lets tenants mix, is refused", arguments: refusals)
    func refusal(members: String, field: String) {
        #expect(#expect(throws: DefinitionError.self) { try sink(members) }?.field == field)
    }

    @Test("only a sink can serve all tenants, and only such a sink publishes in another tenant")
    func otherDefinitions() {
        let json = Array(#"{"tenant": "*", "topics": "a", "mqtt": {"address": "h:1"}}"#.utf8)
        let source = #expect(throws: DefinitionError.self) {
            try SourceDefinition(name: "s", json: json)
        }
        #expect(source?.field == "tenant")
        let other = #expect(throws: DefinitionError.self) {
            try sink(#""republish": {"tenant": "p", "topic": "x"}"#, tenant: "acme")
        }
        #expect(other?.field == "republish.tenant")
    }

    private static let outputs: [(members: String, part: String)] = [
        (http, #"0-0-0-0-acme\",\"tenant\":\"acme\",\"topic\":\"a/b\""#),
        (#""http": {"url": "http://h/${tenant}?d=${topic}", "format": "single"}"#, "h/acme?d=a%2"),
        (postgres + #", "table": "t"}"#, #""$5":"acme""#),
        (kafka + #", "topic": "t"}"#, #""key":"acme/a/b""#),
        (kafka + #", "topic": "in.${tenant}", "key": "${topic}"}"#, #""topic":"in.acme""#),
        (bridge + #", "topic": "${topic[0]}/${tenant}/${topic[1:]}"}"#, #""a/acme/b""#),
        (#""republish": {"tenant": "p", "topic": "${tenant}/${topic}"}"#, #""acme/a/b""#),
    ]

    @Test("each kind of destination gets the tenant", arguments: outputs)
    func output(members: String, part: String) throws {
        let definition = try sink(members)
        #expect(preview(definition).contains(part))
        #expect(definition.warnings.isEmpty)
        #expect(!definition.leavesRetainedOpen)
    }

    private static let outputsWithoutTenant: [String] = [
        #""http": {"url": "http://h/", "format": "single"}, "where": "tenant != 'x'""#,
        #""http": {"url": "http://h/", "body": "[${payload.tenant ?? tenant}]"}"#,
        postgres + #", "table": "t", "columns": {"p": "${payload}"}}"#,
        kafka + #", "topic": "t", "key": "${topic}"}"#,
        bridge + "}",
        #""republish": {"tenant": "p", "topic": "${topic}"}"#,
    ]

    @Test("an output that lacks the tenant gets a warning", arguments: outputsWithoutTenant)
    func warning(members: String) throws {
        #expect(try sink(members).warnings.contains { $0.contains("${tenant}") })
    }

    @Test("a sink of one tenant keeps its default output, and can read its tenant")
    func oneTenant() throws {
        let plain = try sink(Self.http, tenant: "own")
        #expect(!preview(plain).contains("own") && !plain.usesTenantField)
        let selective = try sink(Self.http + #", "where": "upper(tenant) == 'OWN'""#, tenant: "own")
        #expect(preview(selective).contains(#""matches":true"#) && selective.usesTenantField)
        let joined = try sink(#""republish": {"topic": "${tenant}-${topic}"}"#, tenant: "own")
        #expect(preview(joined).contains(#""own-a/b""#) && joined.usesTenantField)
    }
}
