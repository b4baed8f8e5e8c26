import Inbox
import Testing

@Suite("A very large queue")
struct LargeQueueTests {
    private static let count = 1_000_000
    private static let page = 4_000

    /// The cost of a message must not grow with the queue's length. If it did, this test would take
    /// hours with a million messages.
    @Test("one session holds a million messages and receives them in order")
    func million() throws {
        let host = InboxHarness()
        var anna = TestClient("anna")
        try anna.connect(
            host,
            limits: .init(messagesMax: UInt32(Self.count), bytesMax: 0, policy: .reject))
        anna.disconnect(host)
        let message = InsertCommand.Message(
            record: [1, 2, 3], expirySeconds: nil, source: nil, receivers: [anna.receiver()])
        for _ in 0..<Self.count / Self.page {
            let result = host.apply(
                .insert(
                    InsertCommand(
                        tenant: InboxHarness.tenant,
                        messages: Array(repeating: message, count: Self.page))))
            let outcomes = InboxHarness.outcomes(result)
            #expect(outcomes.count == Self.page && outcomes.allSatisfy { $0 == .stored })
        }
        #expect(host.insert("one too many", to: [anna.receiver()]) == [.rejected])

        try anna.connect(host)
        #expect(anna.attached.queuedMessages == Self.count)
        var last: UInt64 = 0
        while last < Self.count {
            anna.credit(host, messages: last + UInt64(Self.page), restarts: last == 0)
            let sequences = host.takePushes().map(\.sequence)
            try #require(sequences == Array(last + 1...last + UInt64(sequences.count)))
            try #require(!sequences.isEmpty)
            anna.acknowledge(host, sequences)
            last += UInt64(sequences.count)
        }
        #expect(host.show(anna)?.queuedMessages == 0 && host.engine.pairs.count < 10)
    }
}
