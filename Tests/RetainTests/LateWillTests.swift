import Base
import KV
import MQTT
import Retain
import Testing

@Suite("Retained wills that arrive late")
struct LateWillTests {
    private let bench = RetainBench()

    private func record(by publisher: UInt64, at time: UInt64) -> [UInt8] {
        var writer = ByteWriter()
        MessageRecord.appendPlaceholder(into: &writer)
        writer.patch(bigEndian: time, at: 8)
        writer.patch(bigEndian: publisher, at: 16)
        return writer.array
    }

    private func publish(by publisher: UInt64, at time: UInt64) {
        let record = record(by: publisher, at: time)
        bench.apply { $0.set(tenant: [1], topic: [2], record: record.span.bytes) }
    }

    /// The will of a connection that ended at time 100. It is dispatched at time 200.
    private func will(of publisher: UInt64, topic: UInt8 = 2, clears: Bool = false) -> RetainCode? {
        var marked = record(by: publisher, at: 200)
        marked.withUnsafeMutableBytes { MessageRecord.markAsWill($0) }
        let record = marked
        let source = OutboxSource(identity: publisher, origin: 1, sequence: 1)
        let will = WillCondition(
            publisherHash: publisher, endedAt: WallTime(milliseconds: 100),
            dispatchedAt: WallTime(milliseconds: 200))
        return bench.apply {
            if clears { return $0.clear(tenant: [1], topic: [topic], source: source, will: will) }
            $0.set(
                tenant: [1], topic: [topic], record: record.span.bytes, source: source, will: will)
        }.first?.code
    }

    @Test("a will replaces an older message, another will, and its own client's message")
    func replaces() {
        publish(by: 9, at: 100)
        #expect(will(of: 1) == .replaced)
        #expect(will(of: 2) == .replaced)
        publish(by: 3, at: 900)
        #expect(will(of: 3) == .replaced)
    }

    @Test("another client's newer message stays, also after a restart and a split")
    func keepsNewer() throws {
        publish(by: 9, at: 101)
        #expect(will(of: 1) == .kept)
        let loaded = RetainMachine()
        for (key, value) in bench.pairs {
            loaded.load(key: key.span.bytes, value: value.span.bytes)
        }
        let upper = loaded.splitOff(at: [], output: bench.output)
        bench.machine = try #require(upper as? RetainMachine)
        #expect(will(of: 1, clears: true) == .kept)
    }

    @Test("a status that was held up does not replace another client's clearly newer one")
    func heldUpStatus() {
        publish(by: 9, at: 5_000)
        for (time, code) in [(50, .overtaken), (4_500, .replaced)] as [(UInt64, RetainCode)] {
            let record = record(by: 1, at: time)
            let status = WillCondition(statusOf: 1, at: WallTime(milliseconds: time))
            let results = bench.apply {
                $0.set(tenant: [1], topic: [2], record: record.span.bytes, will: status)
            }
            #expect(results.map(\.code) == [code])
        }
    }

    @Test("a second copy of a will does not replace the next connection's message")
    func secondCopy() {
        #expect(will(of: 1) == .stored)
        publish(by: 1, at: 300)
        #expect(will(of: 1) == .overtaken)
        // These evict the mark of the first copy.
        for other in 2...2_100 as ClosedRange<UInt64> { _ = will(of: other, topic: 3) }
        #expect(will(of: 1) == .kept)
    }

    @Test("a replica with room refuses a message if its leader was full")
    func fullLeader() {
        var command = RetainCommandEncoder()
        command.set(tenant: [1], topic: [2], record: RawSpan())
        var position = bench.position
        position.isLeaderFull = true
        command.writer.withSpan { bench.machine.apply($0, at: position, output: bench.output) }
        let results = bench.output.result.withSpan { RetainResultDecoder.results($0) }
        #expect(results?.map(\.code) == [.rangeFull])
    }
}
