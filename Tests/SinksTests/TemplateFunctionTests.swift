import Base
import Sinks
import Testing

/// The expected values follow Docs/Reference/SINK-FIELDS.md, "Templates".
@Suite struct TemplateFunctionTests {
    private static let payload = #"""
        {"big": 9007199254740993, "least": -9223372036854775808, "name": "Grüße", "none": null,
        "padded": " \t a b\r\n", "list": [1, 2, 3], "object": {"a": 1, "b": {"c": true}},
        "inner": "{\"a\":[1]}", "fahrenheit": 100, "relative": [{"n": "a", "t": -5, "vb": true}],
        "pack": [{"bn": "d/", "bt": 1700000000, "bu": "V", "bv": 10, "n": "a", "v": 1},
        {"n": "b", "u": "A", "t": 2, "vs": "x"}], "sums": [{"bs": 5, "n": "a", "s": 2}]}
        """#

    /// An expression and its value in JSON. A missing result is shown as null.
    private static let table = #"""
        number('12.5') => 12.5
        number('-3') => -3
        number(true) => 1
        number(false) => 0
        number(payload.big) => 9007199254740993
        number('12 V') => null
        number('') => null
        number('nan') => null
        number(payload.list) => null
        round(2.4) => 2
        round(2.5) => 3
        round(-2.5) => -3
        round(3.14159, 2) => 3.14
        round(1.5, 400) => 1.5
        round(payload.big, 1) => 9007199254740993
        round(payload.fahrenheit * 5 / 9 - 17.78, 1) => 37.8
        round(1.5, 'x') => null
        round('x') => null
        floor(2.9) => 2
        floor(-2.1) => -3
        floor(payload.big) => 9007199254740993
        floor(true) => null
        ceil(2.1) => 3
        ceil(-2.9) => -2
        ceil(-0.5) => 0
        ceil('x') => null
        abs(-4) => 4
        abs(4.5) => 4.5
        abs(0 - payload.big) => 9007199254740993
        if(abs(payload.least) > 0, 'positive') => "positive"
        abs('x') => null
        min(3, -1.5, 2) => -1.5
        min('10', 9) => 9
        min(1, 'x') => null
        max(3, 10, 2) => 10
        max(payload.big, 9007199254740992) => 9007199254740993
        max(1, payload.absent) => null
        text(12) => "12"
        text(true) => "true"
        text(payload.none) => null
        text(fromBase64('/w==')) => null
        lower('AbÄ') => "abä"
        upper(payload.name) => "GRÜSSE"
        upper(payload.absent) => null
        trim(payload.padded) => "a b"
        trim('  ') => ""
        length(payload.name) => 5
        length('') => 0
        length(payload.list) => 3
        length(payload.object) => 2
        length(payload.inner) => 9
        length('"a"') => 3
        concat(topic[1], '-', 7, true) => "b-7true"
        concat('a', payload.absent) => null
        replace(topic, '/', '::') => "a::b::c"
        replace('aaa', 'aa', 'b') => "ba"
        replace('abab', 'b', '') => "aa"
        replace('ab', 'x', 'y') => "ab"
        replace('ab', '', 'y') => "ab"
        substring(payload.name, 2, 2) => "üß"
        substring('abc', 1) => "bc"
        substring('abc', 0, 9) => "abc"
        substring('abc', 9, 1) => ""
        substring('abcd', 4 / 2) => "cd"
        substring('abc', -1) => null
        substring('abc', 0, 1.5) => null
        split('a--b--c', '--', 0) => "a"
        split('a--b--c', '--', 2) => "c"
        split('a,,b', ',', 1) => ""
        split('a,b', ',', 2) => null
        split('a,b', ',', -1) => null
        base64('f') => "Zg=="
        base64('foobar') => "Zm9vYmFy"
        fromBase64('Zm8=') => "fo"
        fromBase64('*') => null
        hex('Az') => "417A"
        hex(fromBase64('AP8=')) => "00FF"
        json(payload.inner) => {"a":[1]}
        json('12') => 12
        json('[1') => null
        time(1700000000) => "2023-11-14T22:13:20.000Z"
        time(1700000000.25) => "2023-11-14T22:13:20.250Z"
        time(1700000000123) => "2023-11-14T22:13:20.123Z"
        time('2023-11-15T00:13:20+02:00') => "2023-11-14T22:13:20.000Z"
        time('yesterday') => null
        time('2023-02-30T00:00:00Z') => null
        seconds('2023-11-14T22:13:20') => 1700000000
        seconds(1700000000999) => 1700000000
        seconds(1e300) => null
        milliseconds(1700000000123456) => 1700000000123
        milliseconds(1700000000123456789) => 1700000000123
        milliseconds('1700000000') => 1700000000000
        nanoseconds('2023-11-14T22:13:20.123456789Z') => 1700000000123456789
        nanoseconds(1700000000) => 1700000000000000000
        nanoseconds(true) => null
        fields(payload.list) => null
        senml(payload.pack) => [{"n":"d/a","u":"V","t":1700000000,"v":11},\#
        {"n":"d/b","u":"A","t":1700000002,"vs":"x"}]
        senml(payload.relative) => [{"n":"a","t":1799999995,"vb":true}]
        senml(payload.sums) => [{"n":"a","t":1800000000,"s":7}]
        senml(payload.list) => null
        senml(payload.object) => null
        if(1 < 2, 'a', 'b') => "a"
        if(exists payload.absent, 'a', 'b') => "b"
        if(1 > 2, 'a') => null
        1 + 2 * 3 - 7 % 4 => 4
        7 / 2 => 3.5
        1 / 0 => null
        1 % 0 => null
        """#

    private var message: SinkMessage {
        var message = SinkMessage(topic: Array("a/b/c".utf8), payload: Array(Self.payload.utf8))
        message.time = WallTime(milliseconds: 1_800_000_000_000)
        return message
    }

    @Test("a function gives the documented result", arguments: table.split(separator: "\n"))
    func result(row: Substring) throws {
        let parts = row.split(separator: " => ")
        var fields = MessageFields(message)
        let bytes = try Template.payload("[${\(parts[0]) ?? null}]").render(&fields)
        #expect(String(decoding: bytes, as: UTF8.self) == "[\(parts[1])]")
    }

    @Test("fields writes an object as the fields of a line, and joins nested names")
    func fields() throws {
        let json = #"""
            {"topics": "a", "http": {"url": "http://h/api/v2/write", "format": "lines",
            "body": "m ${fields(payload.object)} ${timeSeconds}"}}
            """#
        let sink = try SinkDefinition(name: "s", json: Array(json.utf8))
        guard case .http(let http) = sink.destination else { throw TemplateError("not HTTP") }
        var batch = HTTPBatch(http)
        _ = try batch.add(message)
        let line = String(decoding: batch.finish(), as: UTF8.self)
        #expect(line.hasPrefix("m a=1,b_c=true "))
    }

    @Test(
        "an unknown function or a wrong number of arguments is refused",
        arguments: [
            "sqrt(4)", "abs()", "abs(1, 2)", "round(1, 2, 3)", "min(1)", "concat('a')",
            "substring('a')", "replace('a', 'b')", "split('a', 'b')",
        ])
    func refused(call: String) {
        #expect(throws: DefinitionError.self) { try Template("${\(call)}") }
    }
}
