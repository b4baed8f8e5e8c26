import Base
import Policy
import Sinks
import Testing

@Suite struct TemplateTests {
    private static let payload = #"""
        {"n": 9007199254740993, "s": "a\"\\\ud83d\ude00", "up": "..", "nl": "a\r\nb",
        "l": [1.50, {"x y": null}], "t": true}
        """#

    private func message(_ payload: [UInt8] = Array(payload.utf8)) -> SinkMessage {
        var message = SinkMessage(topic: Array("d/a b,c/7".utf8), payload: payload)
        message.time = WallTime(milliseconds: 1_709_251_199_007)
        message.id.sequence = 5
        message.appendUserProperty(name: Array("k".utf8), value: Array("v/w".utf8))
        return message
    }

    /// Nil for a dead letter.
    private func render(_ template: String, as place: String) throws -> String? {
        if place == "topic" {
            var fields = MessageFields(message())
            let parsed = try Template.topic(template)
            return (try? parsed.render(&fields)).map { String(decoding: $0, as: UTF8.self) }
        }
        let url = "http://h/" + (place == "url" ? template : "")
        let more = [
            place.contains("/") ? place : "":
                #","body":\#(template.quotedForJSON),"headers":{"Content-Type":"\#(place)"}"#,
            "rows": #","body":\#(template.quotedForJSON),"forEach":"payload.l""#,
            "body": #","body":\#(template.quotedForJSON)"#,
            "header": #","headers":{"X":"\#(template)"}"#,
        ]
        let json = #"{"topics": "d", "http": {"url": \#(url.quotedForJSON)\#(more[place] ?? "")}}"#
        guard
            case .http(let http) = try SinkDefinition(name: "s", json: Array(json.utf8)).destination
        else { return nil }
        var batch = HTTPBatch(http)
        guard (try? batch.add(message())) == true else { return nil }
        return place == "url" ? batch.url : String(decoding: batch.finish(), as: UTF8.self)
    }

    private static let statements: [(String, String?)] = [
        ("insert into t values ( ${id}, ${qos} );", "insert into t values ($1,$2),($3,$4)"),
        (
            "INSERT INTO t (a) VALUES (${id}) ON CONFLICT DO NOTHING",
            "INSERT INTO t (a) VALUES ($1),($2) on conflict do nothing"
        ),
        ("INSERT INTO t VALUES (${id}) ON CONFLICT (a) DO UPDATE SET n = 1", nil),
        ("INSERT INTO t VALUES (f(${id}))", nil), ("CALL store_values(${id})", nil),
        ("INSERT INTO t SELECT 1 UNION VALUES (${id})", nil),
    ]

    @Test("only a plain INSERT writes several rows at once", arguments: statements)
    func grouping(statement: String, expected: String?) throws {
        let login = #""address": "h", "database": "d", "user": "u""#
        let json = #"{"topics": "d", "postgres": {\#(login), "statement": "\#(statement)"}}"#
        let sink = try SinkDefinition(name: "s", json: Array(json.utf8))
        guard case .postgres(let postgres) = sink.destination else { return }
        #expect(postgres.statement.text(rows: 2) == expected)
    }

    private static let renderings: [(String, String, String?)] = [
        ("body", #"{"a":${payload.s},"b":"<${payload.s}>"}"#, #"[{"a":"a\"\\😀","b":"<a\"\\😀>"}]"#),
        ("body", "[${payload.n},${payload.l[0]},${topic[2]}]", #"[[9007199254740993,1.50,"7"]]"#),
        ("body", "[${payload.l[1]['x y'] ?? 0},${payload.z ?? null}]", "[[0,null]]"),
        ("body", #"[${time},"$${x}"]"#, #"[["2024-02-29T23:59:59.007Z","${x}"]]"#),
        ("body", "[${id}]", #"[["1709251199007-0-0-5"]]"#),
        ("body", "[${payload.z}]", nil),
        (
            "body", "m,t=${topic[1]} v=${topic[2]}i ${time}",
            "m,t=a\\ b\\,c v=7i 1709251199007000005\n"
        ),
        (
            "body", #"m s="x ${payload.s}",b=${payload.t}"#,
            #"m s="x a\"\\😀",b=true 1709251199007000005\#n"#
        ),
        ("body", "m v=${topic[1]}", nil), ("body", "m,t=${payload.s} v=1", nil),
        ("body", #"m s="${payload.nl}""#, nil), ("body", "${payload}", nil),
        ("url", "${topic}?q=${payload.nl}", "http://h/d%2Fa%20b%2Cc%2F7?q=a%0D%0Ab"),
        ("body", "m,t=${payload.z ?? null} a=${payload.z ?? null},b=1 5", "m b=1 5\n"),
        ("body", "m ${fields(json('{\"a\":{\"b\":1},\"c\":null}'))} 5", "m a_b=1 5\n"),
        ("body", "m v=1 ${'2024-02-29T23:59:59.123456789Z'}", "m v=1 1709251199123456789\n"),
        (
            "body", "[${payload.l[0] * 2 + 1},${round(10 / 3, 2)},${payload.n + 1}]",
            "[[4,3.33,9007199254740994]]"
        ),
        (
            "body", "[${if(payload.t == true, upper(topic[0]), 0)},${fromBase64('aGk=')}]",
            #"[["D","hi"]]"#
        ),
        ("body", "[${1 / 0}]", nil), ("body", "[${seconds(time)}]", "[[1709251199]]"),
        (
            "rows", #"{"i":${index},"v":${number(item) ?? null}}"#,
            #"[{"i":0,"v":1.5},{"i":1,"v":null}]"#
        ),
        ("text/csv", "${topic[1]},${payload.s}", "\"a b,c\",\"a\"\"\\😀\"\n"),
        ("text/csv", "${payload.s}", nil), ("text/xml", "<a>${'<&'}</a>", "<a>&lt;&amp;</a>\n"),
        ("body", #"m{a="${payload.s}"} ${topic[2]}"#, #"m{a="a\"\\😀"} 7\#n"#),
        ("url", "${payload.up}/x", nil), ("header", "${payload.nl}", nil),
        ("topic", "x/${topic[1:]}", "x/a b,c/7"), ("topic", "x/${property.k}", nil),
    ]

    @Test("a value stays data at its place, or is refused", arguments: renderings)
    func escaping(place: String, template: String, expected: String?) throws {
        #expect(try render(template, as: place) == expected)
    }

    private static let conditions: [(String, Bool)] = [
        ("payload.n > 9007199254740992", true), ("payload.l[0] == 1.5 AND topic[2] < 10", true),
        ("payload.z != 1", false), ("not exists payload.z", true), ("payload.s > 1", false),
        ("qos == 1 or qos == 2 and retain == true", true), ("property.k in ('u', 'v/w')", true),
        ("(qos == 1 or qos == 2) and retain == true", false), ("topic matches 'd/+/7'", true),
        ("payload contains 'x y'", true), ("payload.l[1]['x y'] == null", true),
    ]

    @Test("a condition compares fields by their type", arguments: conditions)
    func condition(text: String, expected: Bool) throws {
        #expect(try Condition(text).matches(message()) == expected)
    }

    @Test("a payload that is cut off or nested too deeply has no fields")
    func damagedJSON() throws {
        let condition = try Condition("exists payload.n or exists payload[0]")
        let whole = Array(Self.payload.utf8)
        let deep = Array(
            (String(repeating: "[", count: 9_999) + String(repeating: "]", count: 9_999)).utf8)
        for payload in whole.indices.map({ Array(whole[..<$0]) }) + [deep, whole + [0]] {
            #expect(!condition.matches(message(payload)))
        }
    }
}
