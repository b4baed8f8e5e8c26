import Base
import KV
import Testing

/// What a slow link may hold of the memory at both of its ends.
struct SlowTransferTests {
    private static let receiver = WorkerAddress(node: NodeID(1), worker: WorkerIndex(0))
    private static let bytes = (0..<50_000).map { UInt8(truncatingIfNeeded: $0 % 251) }

    private static func address(_ node: UInt64) -> WorkerAddress {
        WorkerAddress(node: NodeID(node), worker: WorkerIndex(0))
    }

    /// An intake whose pool is full with one record, and its sources.
    private final class Sources {
        let (memory, near, far) = (LargeMemory(bytesMin: 8_192), SendBuffer(), SendBuffer())
        private var intake = LargeIntake<UInt64>(.proposals, on: receiver.node)
        private var now = Instant(nanoseconds: 1_000_000_000)
        /// For each node, the parts that are in transit.
        private var parts: [[[UInt8]]] = Array(repeating: [], count: 5)
        private(set) var fetched: [UInt64] = []

        init() {
            memory.setLimit(32_000)
            near.large = memory
        }

        func offer(_ item: UInt64, from node: UInt64) {
            let range = RangeID(store: .inbox, number: 1)
            let name = LargeName(.batch, range: range, era: 1, number: item)
            _ = intake.add(
                .init(name, from: address(node), size: bytes.count, item: item), now: now)
        }

        /// Runs rounds of 100 ms. The nodes 2 and 3 send a part every 8 rounds, and node 4 all.
        func run(_ rounds: Int) {
            let record = bytes.withUnsafeBytes { LargeRecord(copying: $0) }
            for round in 0..<rounds {
                now = now + .milliseconds(100)
                #expect(intake.advance(near, now: now).isEmpty)
                for node in 2...4 {
                    let source = address(UInt64(node))
                    for body in take(from: near, to: source) {
                        let wanted = body.withRawSpan { try? LargeWanted($0) }
                        wanted?.respond(with: record, to: receiver, isLocal: false, far)
                    }
                    let known = parts[node]
                    parts[node] += take(from: far, to: receiver).filter { !known.contains($0) }
                    let due = parts[node].prefix(node == 4 ? .max : round % 8 == 0 ? 1 : 0)
                    parts[node].removeFirst(due.count)
                    for part in due { receive(part, from: source) }
                }
                #expect(memory.byteCount(of: .slowArrivals) <= bytes.count)
            }
        }

        private func receive(_ part: [UInt8], from source: WorkerAddress) {
            let end = part.withRawSpan { try? intake.receivePart($0, from: source, near, now: now) }
            guard let end else { return }
            let isSame = end.record?.withBytes { Array($0) } == bytes
            #expect(isSame)
            fetched.append(end.offer.item)
        }

        private func take(from sender: SendBuffer, to target: WorkerAddress) -> [[UInt8]] {
            var bodies: [[UInt8]] = []
            _ = SendBuffer.forEachFrame(in: sender.block(to: target).bytes.bytes) {
                bodies.append($1.array)
            }
            sender.block(to: target).empty()
            return bodies
        }
    }

    @Test("a quick source passes two slow ones, whose records still arrive whole and in order")
    func passesSlowSources() {
        let sources = Sources()
        for item: UInt64 in [20, 21, 30, 31] { sources.offer(item, from: item / 10) }
        sources.offer(40, from: 4)
        sources.run(40)
        #expect(sources.fetched == [40])
        sources.run(3_000)
        #expect(sources.fetched.filter { $0 / 10 == 2 } == [20, 21])
        #expect(sources.fetched.filter { $0 / 10 == 3 } == [30, 31])
        #expect(!sources.memory.isShortForEntries)
    }

    @Test("a node has a backlog of late pushes, but not of one record that is pushed many times")
    func measuresBacklog() {
        let (buffer, slow) = (SendBuffer(), Self.address(2))
        buffer.offers = RecordOffers(node: Self.receiver.node, era: 1, workers: 1)
        let records = (0..<2).map { _ in Self.bytes.withUnsafeBytes { LargeRecord(copying: $0) } }
        func review(at milliseconds: Int) -> Int {
            buffer.offers.review(now: .zero + .milliseconds(milliseconds)) { $0 }
            return buffer.offers.backlog(of: slow.node)
        }
        for _ in 0..<3 { buffer.attach(records[0], to: slow, as: .push) }
        #expect(review(at: 0) == 0 && review(at: 1_000) == 0)
        buffer.attach(records[1], to: slow, as: .push)
        #expect(review(at: 1_001) == 0 && review(at: 2_000) == Self.bytes.count)
        #expect(buffer.offers.backlog(of: NodeID(3)) == 0)
        buffer.offers.remove(4)
        #expect(buffer.offers.backlog(of: slow.node) == 0)
    }
}
