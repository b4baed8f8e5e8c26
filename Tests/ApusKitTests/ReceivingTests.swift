import ApusKit
import Synchronization
import Testing

@Suite("Subscriptions and connectors", .timeLimit(.minutes(5)))
struct ReceivingTests {
    /// Fails once, and never accepts the topic "a/bad".
    final class Archive: CustomConnector {
        let topics = AsyncStream.makeStream(of: String.self)
        private let hasFailed = Atomic(false)

        func send(_ batch: ConnectorBatch) async throws {
            guard hasFailed.exchange(true, ordering: .relaxed) else { throw CancellationError() }
            let topics = batch.deliveries.map(\.message.topic)
            guard !topics.contains("a/bad") else { throw ConnectorError.rejected("bad") }
            for topic in topics { self.topics.continuation.yield(topic) }
        }
    }

    @Test("a subscription gets matching messages, and ends with the node")
    func subscription() async throws {
        try await withNode(.forTests()) { node in
            await #expect(throws: ApusNode.Failure.self) { try await node.subscribe("a/#/b") }
            var messages = try await node.subscribe("a/+", "a/1").makeAsyncIterator()
            for topic in ["a/1", "b", "a/2"] {
                try await node.publish(.init(topic: topic, text: "x"))
            }
            #expect(await messages.next()?.message.topic == "a/1")
            #expect(await messages.next()?.message.topic == "a/2")
            await node.stop()
            #expect(await messages.next() == nil)
        }
    }

    @Test("a connector gets a batch again after an error, without the message that it rejects")
    func connector() async throws {
        let archive = Archive()
        var configuration = ApusNode.Configuration.forTests()
        configuration.connectors["archive"] = archive
        try await withNode(configuration) { node in
            try await node.putSink(
                "s", definition: #"{"topics": ["a/+"], "custom": {"name": "archive"}}"#)
            for end in ["1", "bad", "2"] {
                try await node.publish(.init(topic: "a/\(end)", text: "x"))
            }
            #expect(await archive.topics.stream.prefix(2).reduce("", +) == "a/1a/2")
            #expect(try await node.purgeDeadLetters(of: "s") == 1)
            try await node.deleteSink("s", purge: true)
        }
    }
}
