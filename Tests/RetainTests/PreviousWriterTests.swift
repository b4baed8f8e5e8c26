import Base
import KV
import Retain
import Testing

@Suite("The previous writer of a retained topic")
struct PreviousWriterTests {
    private let bench = RetainBench()
    private let tenant: [UInt8] = [1]
    private let first = RetainWriter(WorkerAddress(node: NodeID(.max), worker: WorkerIndex(1_023)))
    private let second = RetainWriter(WorkerAddress(node: NodeID(0), worker: WorkerIndex(0)))

    /// Returns the previous writer.
    private func write(_ topic: String, by writer: RetainWriter, clears: Bool = false)
        -> RetainWriter?
    {
        let record = [UInt8](repeating: 0, count: 48)
        return bench.apply {
            $0 = RetainCommandEncoder(author: writer)
            if clears { return $0.clear(tenant: tenant, topic: Array(topic.utf8)) }
            $0.set(tenant: tenant, topic: Array(topic.utf8), record: record.span.bytes)
        }.first?.previousWriter
    }

    @Test("a result names the worker that has set or cleared the topic, also after a restart")
    func named() {
        #expect(write("set", by: first) == .unknown)
        #expect(write("cleared", by: second) == .unknown)
        #expect(write("cleared", by: first, clears: true) == second)
        let summary = bench.machine.summary
        bench.machine = RetainMachine()
        bench.machine.load(summary: summary.span.bytes)
        for (key, value) in bench.pairs {
            bench.machine.load(key: key.span.bytes, value: value.span.bytes)
        }
        #expect(write("set", by: second) == first)
        #expect(write("cleared", by: second) == first)
    }

    @Test("an old message names nobody", arguments: [false, true])
    func old(clears: Bool) {
        _ = write("topic", by: first, clears: clears)
        bench.time = bench.time.advanced(bySeconds: 2 * RetainLimits.fanOutSeconds)
        #expect(write("topic", by: second) == .unknown)
    }

    @Test("the cleared topics and the marks of outboxes fit into the summary together")
    func bounded() {
        for number in 0..<4 * RetainLimits.clearedTopicsMax {
            _ = write("\(number)", by: first, clears: true)
        }
        for identity in UInt64(0)..<2_048 {
            let source = OutboxSource(identity: identity, origin: 1, sequence: 1)
            bench.apply { $0.clear(tenant: tenant, topic: [2], source: source) }
        }
        #expect(bench.machine.summary.count <= RangeLimits.summaryBytesMax)
        #expect(write("\(3 * RetainLimits.clearedTopicsMax)", by: second) == first)
    }
}
