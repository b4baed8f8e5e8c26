import Base
import Policy
import Sinks
import Testing

@Suite("The syntax of an HTTP sink's body")
struct BodySyntaxTests {
    private func request(_ fields: [String: String], payload: String, type: String? = nil) throws
        -> (
            body: String, type: String?
        )
    {
        let all = fields.merging(["url": "http://h/write?db=a", "format": "single"]) { own, _ in own
        }
        let members = all.map { "\($0.quotedForJSON): \($1.quotedForJSON)" }.joined(separator: ",")
        let headers = type.map { #", "headers": {"Content-Type": "\#($0)"}"# } ?? ""
        let sink = try SinkDefinition(
            name: "s", json: Array(#"{"topics": "d", "http": {\#(members)\#(headers)}}"#.utf8))
        guard case .http(let http) = sink.destination else { return ("", nil) }
        var batch = HTTPBatch(http)
        _ = try batch.add(
            SinkMessage(topic: Array("plant/oven".utf8), payload: Array(payload.utf8)))
        return (String(decoding: batch.finish(), as: UTF8.self), batch.headers.last?.value)
    }

    private static let inferred: [(String, String, String, String)] = [
        (
            "metrics/job/j", "# TYPE ${topic[1]} gauge\n${topic[1]} ${payload}\n", "1.5",
            "# TYPE oven gauge\noven 1.5\n"
        ),
        ("metrics/job/j", "# HELP m 5\" ${payload}\nm 1\n", "a\nb", "# HELP m 5\" a\\nb\nm 1\n"),
        ("metrics/job/j", "${payload}\n", "a 1\nb 2", "a 1\nb 2\n"),
        ("metrics/job/j", "# TYPE a gauge\n${payload}\n", "a 1", "# TYPE a gauge\na 1\n"),
        ("metrics/job/j", "m{${payload}} 1\n", "a=\"b\"", "m{a=\"b\"} 1\n"),
        ("metrics/job/j", "m{a=\"${payload}\", b=\"} #\"} 1", "\"", "m{a=\"\\\"\", b=\"} #\"} 1\n"),
        ("metrics/job/j", "m ${payload}\n", "NaN", "m NaN\n"),
        ("metrics/job/j", "${payload} 1\n", "a:b", "a:b 1\n"),
        ("metrics/job/j", "state is ${payload}", "ON", "state is ON"),
        ("write", "set ${topic[1]}=${payload}", "ON", "set oven=ON"),
        ("api/write", "set state=${payload}", "5", "set state=5"),
        ("write", #"C:\${payload}"#, "a", #"C:\a"#),
        ("write?db=a", "${payload}\n", "m v=1", "m v=1\n"),
        ("write?db=a", "m ${topic[1]}=${payload}", "5", "m oven=5 0\n"),
        ("write", "m v=${payload}", "12i", "m v=12i 0\n"),
        ("write", "m v=${payload}", "\"on\"", "m v=\"on\" 0\n"),
        ("api/v1/write", "m v=${payload}", "5", "m v=5 0\n"),
        ("tsdb/write", "${topic[1]} value=${payload}", "5", "oven value=5 0\n"),
        ("write", "m v=${payload}", "5", "m v=5 0\n"),
        ("api/write", "m,t=${payload} v=1", "a b", "m,t=a\\ b v=1 0\n"),
    ]

    @Test("a URL selects a syntax only if the template is written in it", arguments: inferred)
    func inference(path: String, body: String, payload: String, expected: String) throws {
        #expect(
            try request(["url": "http://h/" + path, "body": body], payload: payload).body
                == expected)
    }

    @Test(
        "curl's default type encodes a body for InfluxDB only if that is a form",
        arguments: [
            ("${payload}\n", "v=1\n"), ("m,t=a ${payload}", "m,t=a v=1"),
            ("a=${payload}", "a=v%3D1"),
        ])
    func formType(body: String, expected: String) throws {
        let type = "application/x-www-form-urlencoded"
        #expect(try request(["body": body], payload: "v=1", type: type).body == expected)
    }

    private static let named: [(String, String, String, String)] = [
        ("text", "m,t=${payload} v=1", "m,t=<a, b> v=1", "application/octet-stream"),
        ("text", "{${payload}}", "{<a, b>}", "application/octet-stream"),
        ("json", "${payload}", "\"<a, b>\"", "application/json"),
        ("lineProtocol", "m ${payload}=1", #"m <a\,\ b>=1 0\#n"#, "text/plain; charset=utf-8"),
        ("prometheus", "m ${retain}", "m 0\n", "text/plain; version=0.0.4"),
        ("csv", "1,${payload}", "1,\"<a, b>\"", "text/csv"),
        ("tsv", "1\t${null}", "1\t\\N", "text/tab-separated-values"),
        ("xml", "<v>${payload}</v>", "<v>&lt;a, b&gt;</v>", "application/xml"),
        ("form", "v=${payload}", "v=%3Ca%2C%20b%3E", "application/x-www-form-urlencoded"),
    ]

    @Test("a named syntax overrides the URL, and sets the content type", arguments: named)
    func explicit(syntax: String, body: String, expected: String, type: String) throws {
        #expect(
            try request(["syntax": syntax, "body": body], payload: "<a, b>") == (expected, type))
    }

    @Test(
        "a syntax that does not fit the definition is refused",
        arguments: [
            ["syntax": "yaml", "body": "a"], ["syntax": "csv"], ["syntax": "json", "body": "a"],
            ["syntax": "csv", "body": "a", "format": "json"],
            ["syntax": "lineProtocol", "body": "a b"],
            ["syntax": "prometheus", "body": "a b"],
        ])
    func refusals(fields: [String: String]) {
        #expect(throws: DefinitionError.self) { try request(fields, payload: "") }
    }
}
