import Broker
import Testing

@Suite("Estimated queue depth of a persistent session")
struct QueueDepthEstimateTests {
    @Test("existing, replayed and pushed messages are counted until they are finished or removed")
    func owed() {
        var depthEstimate = QueueDepthEstimate(messages: 2, bytes: 20)
        depthEstimate.add(100)
        #expect((depthEstimate.messages, depthEstimate.bytes) == (3, 120))
        depthEstimate.finish(FinishedEntries(messages: 1, bytes: 10))
        #expect((depthEstimate.messages, depthEstimate.bytes) == (2, 110))
        depthEstimate.forget(1)
        #expect((depthEstimate.messages, depthEstimate.bytes) == (1, 55))
        depthEstimate.forget(7)
        #expect((depthEstimate.messages, depthEstimate.bytes) == (0, 0))
        depthEstimate.finish(FinishedEntries(messages: 1, bytes: 5))
        #expect((depthEstimate.messages, depthEstimate.bytes) == (0, 0))
    }

    @Test("a full queue accepts another replayed message only after one has left it")
    func refused() {
        var depthEstimate = QueueDepthEstimate(messages: 0, bytes: 0)
        for _ in 0..<4 { depthEstimate.add(10) }
        depthEstimate.refuse(10, isFull: true)
        depthEstimate.refuse(10, isFull: true)
        #expect((depthEstimate.messages, depthEstimate.bytes) == (4, 20))
        depthEstimate.finish(FinishedEntries(messages: 1, bytes: 10))
        #expect((depthEstimate.messages, depthEstimate.bytes) == (2, 10))
        // The last counted message was rejected, so no acknowledgement would ever remove it.
        depthEstimate.finish(FinishedEntries(messages: 1, bytes: 10))
        #expect((depthEstimate.messages, depthEstimate.bytes) == (0, 0))
        depthEstimate.add(10)
        depthEstimate.add(10)
        depthEstimate.refuse(10, isFull: false)
        #expect((depthEstimate.messages, depthEstimate.bytes) == (1, 10))
    }
}
