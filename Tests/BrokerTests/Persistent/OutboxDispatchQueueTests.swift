import Broker
import Inbox
import KV
import Testing

struct OutboxDispatchQueueTests {
    private var lane = OutboxDispatchQueue(origin: 7)

    private static func ready(_ sequence: UInt64) -> OutboxReadyMessage {
        OutboxReadyMessage(
            publisher: SessionName(tenant: [1], clientID: [2]),
            source: OutboxSource(identity: 1, origin: 7, sequence: sequence), isWill: false,
            record: [])
    }

    private var next: UInt64? { lane.next?.source.sequence }

    @Test("a message rejected after its fan-out does not displace the message in progress")
    mutating func refusedLate() {
        for sequence in 1...3 as ClosedRange<UInt64> { lane.add(Self.ready(sequence)) }
        lane.start()
        lane.fannedOut(1)
        lane.start()
        let isFirst = lane.putBack(Self.ready(1))
        lane.resume()
        #expect(isFirst)
        #expect(next == nil, "message 2 is in flight")
        lane.fannedOut(1)
        #expect(next == nil, "message 1 is not in flight")
        lane.fannedOut(2)
        #expect(next == 1)
        lane.start()
        lane.fannedOut(1)
        #expect(next == 3)
    }

    @Test("dispatch pauses until rejected messages are retried, in outbox order")
    mutating func order() {
        for sequence in 1...3 as ClosedRange<UInt64> { lane.add(Self.ready(sequence)) }
        lane.start()
        lane.fannedOut(1)
        lane.start()
        let responses = [lane.putBack(Self.ready(2)), lane.putBack(Self.ready(1))]
        #expect(responses == [true, false], "only the first rejection schedules a resume")
        #expect(next == nil)
        lane.resume()
        var started: [UInt64] = []
        while let sequence = next {
            started.append(sequence)
            lane.start()
            lane.fannedOut(sequence)
        }
        #expect(started == [1, 2, 3])
    }

    @Test("idle queues are removed above the limit, and busy queues are not rescanned every time")
    func forgetting() {
        var busy = OutboxDispatchQueue(origin: 7)
        busy.add(Self.ready(1))
        var lanes = OutboxDispatchQueues(keptMax: 4)
        for identity in 1...4 as ClosedRange<UInt64> { lanes[identity] = busy }
        lanes.evictIdle()
        lanes[5] = OutboxDispatchQueue(origin: 7)
        lanes.evictIdle()
        let isKept = lanes[5] != nil
        #expect(isKept, "the last scan found no idle queue, so the next one waits for 8")
        for identity in 6...8 as ClosedRange<UInt64> { lanes[identity] = busy }
        lanes.evictIdle()
        let left = (1...8 as ClosedRange<UInt64>).filter { lanes[$0] != nil }
        #expect(left == [1, 2, 3, 4, 6, 7, 8])
    }
}
