import Policy
import Sinks
import Testing

@Suite struct DefinitionTests {
    private static let mistakes: [(String, String)] = [
        (#""http": {"url": "http://h"},"#, "the definition is not valid JSON"),
        (#""partitions": 1"#, "the definition has none of http"),
        (#""htp": {}"#, "htp is not a known field; did you mean http?"),
        (#""topics": []"#, "topics appears twice"),
        (#""partitions": 1e99"#, "partitions is not valid"),
        (#""where": "payload.a >""#, "where cannot be understood at its end"),
        (#""where": "\#(String(repeating: "(", count: 9_000))""#, "where has more than 64"),
        (#""http": {}, "mqtt": {}"#, "mqtt cannot be used with http"),
        (#""http": {"url": "ftp://h"}"#, "http.url is not an HTTP URL"),
        (#""http": {"url": "http://h${topic}"}"#, "http.url has a placeholder in its host"),
        (#""http": {"url": "http://u:hunter2@h"}"#, "http.url contains a user"),
        (#""http": {"url": "http://h/${topik}"}"#, "http.url has the unknown field 'topik'"),
        (#""http": {"url": "http://h", "body": "{${topic}}"}"#, "http.body does not give valid"),
        (#""http": {"url": "http://h", "tokenFile": "../key"}"#, "http.tokenFile is not valid"),
        (#""mqtt": {"address": "h", "password": "hunter2"}"#, "mqtt.password is not a known"),
        (#""mqtt": {"address": "mqtt://u:hunter2@h"}"#, "mqtt.address is not a valid address"),
        (#""mqtt": {"address": "h", "localPrefix": "b/"}"#, "mqtt.localPrefix is not the start"),
        (#""mqtt": {"address": "h", "tls": {"keyFile": "k"}}"#, "mqtt.tls.certificateFile is"),
        (#""kafka": {"servers": "h", "topic": "a/b"}"#, "kafka.topic is not a valid name"),
        (#""republish": {"topic": "$SYS/${topic}"}"#, "republish.topic is reserved"),
        (
            #""mqtt": {"address": "h", "version": "3.1.1", "bridgeFlag": false, "#
                + #""inbound": {"topics": "+/b"}}"#, "mqtt.inbound.topics overlap"
        ),
        (
            #""postgres": {"address": "h", "database": "d", "user": "u", "#
                + #""statement": "CALL f('${topic}')"}"#,
            "postgres.statement has ${topic} in quotes"
        ),
    ]

    @Test(
        "a wrong definition is refused with its field, and without its secrets", arguments: mistakes
    )
    func refusal(members: String, start: String) {
        let error = #expect(throws: DefinitionError.self) {
            try SinkDefinition(name: "s", json: Array(#"{"topics": ["a/+"], \#(members)}"#.utf8))
        }
        let text = error?.description ?? ""
        #expect(text.hasPrefix(start) && !text.contains("hunter2"), "\(text)")
    }

    @Test("a mosquitto bridge is imported however the file was saved")
    func mosquitto() throws {
        let lines = [
            "# bridge", "listener 1883", "connection my site", "addresses ::1:1884 b:1",
            "\ttopic # both 1 \"\" site/ # all", "topic \"a b\" in", "remote_username u",
            "remote_password hunter2", "cleansession true",
        ]
        let windows = "\u{FEFF}" + lines.joined(separator: " \r\n")
        let wide: [UInt8] = windows.utf16.flatMap { [UInt8($0 & 255), UInt8($0 >> 8)] }
        let expected = [
            #""address":"[::1]:1884","version":"3.1.1","user":"u""#, #""cleanSession":true"#,
            ##"{"topic":"#","direction":"both","qos":1,"remotePrefix":"site/"}"##,
            #"{"topic":"a b","direction":"in","qos":0}"#, #""passwordFile":"my-site.password""#,
        ]
        for bytes in [Array(lines.joined(separator: "\n").utf8), Array(windows.utf8), wide] {
            #expect(MosquittoBridges.recognizes(bytes))
            let bridges = try MosquittoBridges(bytes, path: "f")
            try #require(bridges.definitions.count == 1)
            let json = String(decoding: bridges.definitions[0].json, as: UTF8.self)
            #expect(expected.filter { !json.contains($0) } == [])
            let notes = bridges.notes.joined()
            #expect(notes.contains("f:8: remote_password is not") && !notes.contains("hunter2"))
        }
        #expect(!MosquittoBridges.recognizes(Array("name : a".utf8)))
    }

    @Test(
        "a wrong line of a mosquitto bridge is refused with its number",
        arguments: ["topic a sideways", "topic a/#/b", "topic \"a", "try_private maybe", "address"])
    func mosquittoMistake(line: String) {
        let error = #expect(throws: PolicyFileError.self) {
            try MosquittoBridges(Array("connection c\naddress h\ntopic a\n\(line)".utf8), path: "f")
        }
        #expect(error?.line == 4)
    }
}
