import Base
import KV
import Retain
import Testing

/// An outbox sets its retained messages one at a time. A node that no longer leads the outbox's
/// range may still have an older one in flight.
@Suite("Retained messages of one outbox")
struct OutboxOrderTests {
    private let bench = RetainBench()
    private let tenant: [UInt8] = [1]
    private let topic = Array("door".utf8)

    private func source(_ sequence: UInt64, of identity: UInt64 = 7) -> OutboxSource {
        OutboxSource(identity: identity, origin: 3, sequence: sequence)
    }

    private func set(_ payload: UInt8, _ source: OutboxSource?) -> RetainResult? {
        bench.apply {
            $0.set(
                tenant: tenant, topic: topic, record: [payload].span.bytes, source: source)
        }.first
    }

    private func clear(_ source: OutboxSource?) -> RetainResult? {
        bench.apply { $0.clear(tenant: tenant, topic: topic, source: source) }.first
    }

    private var retained: UInt8? { bench.pairs.values.first?.last }

    @Test("an older message neither replaces a newer one nor restores a cleared topic")
    func overtaken() {
        #expect(set(1, source(1))?.code == .stored)
        // The next leader resends the message.
        #expect(set(1, source(1))?.code == .replaced)
        #expect(set(2, source(2))?.code == .replaced)
        #expect(set(1, source(1)) == RetainResult(code: .overtaken, version: 1))
        #expect(retained == 2)
        #expect(clear(source(3))?.code == .cleared)
        #expect(set(2, source(2))?.code == .overtaken)
        #expect(clear(source(1))?.code == .overtaken)
        #expect(retained == nil)
    }

    @Test("ordering applies only among the messages of the same outbox")
    func others() {
        #expect(set(1, source(9))?.code == .stored)
        #expect(set(2, source(1, of: 8))?.code == .replaced)
        #expect(set(3, nil)?.code == .replaced)
        // The outbox's next incarnation restarts its sequence numbers.
        let next = OutboxSource(identity: 7, origin: 4, sequence: 1)
        #expect(set(4, next)?.code == .replaced)
        #expect(set(5, source(10))?.code == .overtaken)
        #expect(retained == 4)
    }

    @Test("an outbox's last sequence survives a restart and a split, and eventually expires")
    func remembered() {
        _ = set(2, source(2))
        let summary = bench.machine.summary
        let restarted = RetainBench()
        summary.withRawSpan { restarted.machine.load(summary: $0) }
        #expect(restarted.machine.summary == summary)
        let upper = bench.machine.splitOff(at: [], output: bench.output)
        #expect(upper.summary == summary)
        bench.machine = restarted.machine
        #expect(set(1, source(1))?.code == .overtaken)
        for _ in 0..<2 {
            bench.time.milliseconds += 60_000
            _ = set(3, source(1, of: 8))
        }
        #expect(set(1, source(1))?.code == .replaced)
    }

    @Test("the sequences of thousands of outboxes stay within a range's summary limit")
    func many() {
        for identity in 1...5_000 as ClosedRange<UInt64> { _ = set(1, source(2, of: identity)) }
        #expect(bench.machine.summary.count <= RangeLimits.summaryBytesMax)
        #expect(set(1, source(1, of: 5_000))?.code == .overtaken)
    }

    @Test("a command has the documented encoding")
    func golden() {
        var command = RetainCommandEncoder()
        command.clear(tenant: [1], topic: [2], source: source(5))
        let numbers = [7, 3, 5].flatMap { [0, 0, 0, 0, 0, 0, 0, $0] as [UInt8] }
        let item = [0x82] + numbers + [0, 1, 1, 0, 1, 2]
        #expect([UInt8](command.writer.bytes) == [1, 0, 0, 0, 1] + item)
    }
}
