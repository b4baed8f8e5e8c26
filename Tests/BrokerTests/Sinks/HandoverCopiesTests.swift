import SinkRuntime
import Sinks
import Testing

@Suite("Copies in the change of a sink's source")
struct HandoverCopiesTests {
    /// A message is written as its publisher and a number. Returns those that `old` skips.
    private func skipped(old: String, new: String, publisher: String? = nil) -> String {
        func messages(_ text: String) -> [SinkMessage] {
            text.split(separator: " ").map {
                var message = SinkMessage(topic: Array("plant/1".utf8), payload: Array($0.utf8))
                message.clientID = Array((publisher ?? String($0.prefix(1))).utf8)
                return message
            }
        }
        var copies = HandoverCopies(bytesMax: 1 << 20)
        let originals = Array(zip(messages(old), UInt64(1)...))
        for message in messages(new) { copies.addCopy(message) }
        for (message, position) in originals { copies.addOriginal(message, at: position) }
        return originals.filter { copies.take($0.0, at: $0.1) }
            .map { String(decoding: $0.0.payload, as: UTF8.self) }.joined(separator: " ")
    }

    @Test("the old source skips what the new one has")
    func skipsCopies() {
        #expect(skipped(old: "a1 a2 a3", new: "a2 a3 a4") == "a2 a3")
    }

    @Test("a message without a copy overtakes no earlier one of its publisher")
    func keepsOrder() {
        #expect(skipped(old: "a1 a2 a3 a4 a5", new: "a2 a3 a5 a6") == "a5")
    }

    @Test("a publisher that reaches the new source later causes no repeat for another")
    func separatesPublishers() {
        #expect(skipped(old: "a1 b1 a2 b2", new: "a1 a2 b2") == "a1 a2 b2")
    }

    @Test("concurrent callers of the API cause no repeat for each other")
    func separatesCallers() {
        #expect(skipped(old: "a1 b1 a2 b2", new: "a1 a2 b2", publisher: "$api") == "a1 a2 b2")
    }

    @Test("each of several equal copies counts once")
    func countsEqualMessages() {
        #expect(skipped(old: "a1 a1 a1", new: "a1 a1") == "a1 a1")
    }
}
