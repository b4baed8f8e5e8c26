import ApusKit
import TestKit
import Testing

@Suite("Starting, publishing and stopping")
struct LifetimeTests {
    @Test("a published message reaches a subscriber, and stop disconnects it")
    func publish() async throws {
        let node = try await ApusNode.start(.forTests())
        let client = try TestClient(node)
        #expect(try await node.publish(.init(topic: "a", text: "x")) == .noMatchingSubscribers)
        #expect(try client.subscribe("a") == 0)
        #expect(try await node.publish(.init(topic: "a", text: "on")) == .delivered)
        #expect(try client.receive(0x30).suffix(2) == Array("on".utf8)[...])
        await node.stop()
        await node.stop()
        #expect(try client.receive(0xE0).first == 0x8B)
        #expect(await node.waitUntilStopped() == .requested)
        let failure = await #expect(throws: ApusNode.Failure.self) {
            try await node.publish(.init(topic: "a", text: "late"))
        }
        #expect(failure?.kind == .unavailable)
    }

    @Test("invalid messages are refused")
    func invalidMessages() async throws {
        let messages: [ApusNode.Message] = [
            .init(topic: "a/#", text: ""), .init(topic: "", text: ""),
            .init(topic: "a", text: "", qos: 3),
            .init(topic: String(repeating: "a", count: 70_000), text: ""),
        ]
        try await withNode(.forTests()) { node in
            for message in messages {
                let failure = await #expect(throws: ApusNode.Failure.self) {
                    try await node.publish(message)
                }
                #expect(failure?.kind == .refused)
            }
        }
    }

    @Test("a node restarts in the same process with its port and its data")
    func restart() async throws {
        let directory = try TemporaryDirectory()
        var configuration = ApusNode.Configuration.forTests(["dataDirectory": directory.path])
        let first = try await ApusNode.start(configuration)
        try await first.publish(.init(topic: "kept", text: "on", retain: true))
        await first.stop()
        configuration.options["listeners.tcp"] = first.addresses["tcp"]
        try await withNode(configuration) { node in
            let client = try TestClient(node)
            #expect(try client.subscribe("kept") == 0)
            #expect(try client.receive(0x30).suffix(2) == Array("on".utf8)[...])
        }
        withExtendedLifetime((directory, first)) {}
    }

    @Test("a start that fails on its address releases the data directory")
    func addressInUse() async throws {
        let directory = try TemporaryDirectory()
        try await withNode(.forTests()) { other in
            let taken = try #require(other.addresses["tcp"])
            let failure = await #expect(throws: ApusNode.Failure.self) {
                try await ApusNode.start(
                    .forTests(["dataDirectory": directory.path, "listeners.tcp": taken]))
            }
            #expect(failure?.kind == .host)
            try await ApusNode.start(.forTests(["dataDirectory": directory.path])).stop()
        }
    }

    @Test(
        "an unusable option is reported by name",
        arguments: [("lops", "1"), ("listeners.http", "127.0.0.1:0"), ("loops", "many")])
    func invalidOption(name: String, value: String) async {
        let failure = await #expect(throws: ApusNode.Failure.self) {
            try await ApusNode.start(.forTests([name: value]))
        }
        #expect(failure?.kind == .configuration)
        #expect(failure?.description.contains(name) == true)
    }

    @Test("options override the file")
    func file() async throws {
        let directory = try TemporaryDirectory()
        var configuration = ApusNode.Configuration.forTests(["listeners.ws": "off"])
        configuration.file = try directory.write(
            "listeners: {ws: '127.0.0.1:0', second: {kind: tcp, address: '127.0.0.1:0'}}", to: "a")
        try await withNode(configuration) { #expect(Set($0.addresses.keys) == ["tcp", "second"]) }
        withExtendedLifetime(directory) {}
    }

    @Test("a start that waits for other nodes can be cancelled", arguments: ["nodes", "join"])
    func cancelledStart(option: String) async throws {
        let directory = try TemporaryDirectory()
        var configuration = Self.member(0, directory)
        if option == "join" {
            configuration.options["cluster.nodes"] = nil
            configuration.options["cluster.join"] = "unix:" + directory.file("1")
        }
        try await cancelStart(configuration)
    }

    @Test("embedded nodes form a cluster, and one without its majority can be cancelled")
    func cluster() async throws {
        let directory = try TemporaryDirectory()
        let starts = (0..<3).map { n in Task { try await ApusNode.start(Self.member(n, directory)) }
        }
        var nodes: [ApusNode] = []
        for start in starts { nodes.append(try await start.value) }
        let client = try TestClient(nodes[0])
        #expect(try client.subscribe("a") == 0)
        #expect(try await nodes[2].publish(.init(topic: "a", text: "on")) == .delivered)
        #expect(try client.receive(0x30).suffix(2) == Array("on".utf8)[...])
        await withDiscardingTaskGroup { group in
            for node in nodes { group.addTask { await node.stop() } }
        }
        try await cancelStart(Self.member(0, directory))
        withExtendedLifetime(directory) {}
    }

    /// Cancels a start once the node has logged that it is waiting.
    private func cancelStart(_ configuration: ApusNode.Configuration) async throws {
        let (lines, continuation) = AsyncStream.makeStream(of: String.self)
        var logging = configuration
        logging.log = { continuation.yield($1) }
        let start = Task { [logging] in
            defer { continuation.finish() }
            return try await ApusNode.start(logging)
        }
        _ = await lines.first { $0.contains("waiting") }
        start.cancel()
        await #expect(throws: CancellationError.self) { try await start.value }
    }

    private static func member(_ n: Int, _ directory: TemporaryDirectory) -> ApusNode.Configuration
    {
        let links = (0..<3).map { "unix:" + directory.file("\($0)") }
        return .forTests([
            "dataDirectory": directory.file("data-\(n)"), "listeners.links": links[n],
            "cluster.nodes": links.joined(separator: ","), "shutdown.drainTimeout": "1s",
        ])
    }
}
