import Foundation
import PerfReport
import Testing

@Suite struct ComparisonFileTests {
    static let examplePath: String = {
        var root = URL(fileURLWithPath: #filePath)
        for _ in 0..<3 { root.deleteLastPathComponent() }
        return root.appendingPathComponent("Perf/Examples/compare.json").path
    }()

    @Test func `the example file lists mosquitto and apus`() throws {
        let file = try ComparisonFile.read(path: Self.examplePath)
        #expect(file.brokers.map(\.name) == ["mosquitto", "apus"])
        #expect(file.brokers[0].files["mosquitto.conf"]?.contains("listener {port}") == true)
    }

    @Test func `all fields are read`() throws {
        let text = """
            {"comment": "c", "brokers": [{"comment": "d", "name": "b", "start": ["x", "{port}"],
            "files": {"f": "{data}"}, "environment": {"A": "{name}"}, "version": ["x", "-v"],
            "ready_seconds": 2.5, "end_seconds": 3, "loops": 4, "poller": "epoll",
            "settle_seconds": 1, "nodes": 1, "tls": true}]}
            """
        var spec = BrokerSpec(name: "b", start: ["x", "{port}"])
        spec.files = ["f": "{data}"]
        spec.environment = ["A": "{name}"]
        spec.version = ["x", "-v"]
        spec.readySeconds = 2.5
        spec.endSeconds = 3
        spec.settleSeconds = 1
        spec.usesTLS = true
        spec.loops = 4
        spec.poller = "epoll"
        #expect(
            try ComparisonFile.parse(Data(text.utf8), path: "f") == ComparisonFile(brokers: [spec]))
    }

    static let broker = "{\"name\":\"b\",\"start\":[\"x\",\"{port}\"]MORE}"

    @Test(arguments: [
        ("", "f: is not JSON"),
        ("[]", "f: the top level has the wrong type"),
        ("{}", "f: the top level has no \"brokers\""),
        ("{\"brokers\":[]}", "f: lists no brokers"),
        ("{\"broker\":[]}", "f: the top level: \"broker\" is not one of comment, brokers"),
        ("{\"brokers\":[{\"name\":\"b\"}]}", "f: brokers[0] has no \"start\""),
        ("{\"brokers\":[{\"name\":\"b\",\"start\":[]}]}", "f: b: \"start\" has no program"),
        (
            "{\"brokers\":[{\"name\":\"b\",\"start\":[\"x\"]}]}",
            "f: b: start or files must contain {port}"
        ),
        ("{\"brokers\":[BROKER,BROKER]}", "f: has a duplicate broker name"),
        (
            "{\"brokers\":[BROKER,\"environment\":{\"A\":\"{dta}\"}]}",
            "f: b: {dta} is not one of {port}, {data}, {name}, {host}, {port2}, {port3}"
        ),
        (
            "{\"brokers\":[BROKER,\"files\":{\"../f\":\"\"}]}",
            "f: b: \"../f\" is not a plain file name"
        ),
        (
            "{\"brokers\":[BROKER,\"ready_seconds\":1e9]}",
            "f: b: \"ready_seconds\" and \"end_seconds\" must be between 0.1 and 600"
        ),
        (
            "{\"brokers\":[BROKER,\"nodes\":3]}",
            "f: b: with several nodes, start or files must contain {host}"
        ),
        ("{\"brokers\":[BROKER,\"loops\":\"2\"]}", "f: brokers[0].loops has the wrong type"),
    ])
    func `a mistake in the file is reported`(text: String, words: String) {
        // The fields after BROKER are inserted into that broker's object.
        var text = text
        if let position = text.range(of: "BROKER,\"") {
            let end = text.lastIndex(of: "]") ?? text.endIndex
            let fields = "," + text[text.index(position.upperBound, offsetBy: -1)..<end]
            text.replaceSubrange(position.lowerBound..<end, with: Self.broker)
            text = text.replacing("MORE", with: fields)
        }
        text = text.replacing("BROKER", with: Self.broker).replacing("MORE", with: "")
        let error = #expect(throws: ComparisonError.self) {
            try ComparisonFile.parse(Data(text.utf8), path: "f")
        }
        #expect(error?.description == words)
    }

    @Test func `a missing file is reported`() {
        let error = #expect(throws: ComparisonError.self) {
            try ComparisonFile.read(path: "/nowhere/f")
        }
        #expect(error?.description == "/nowhere/f: cannot be read")
    }
}
