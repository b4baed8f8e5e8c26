import Base
import KV
import Testing

/// Fetching large records, and keeping them in an engine.
struct LargeRecordTests {
    private static let source = WorkerAddress(node: NodeID(2), worker: WorkerIndex(0))
    private static let receiver = WorkerAddress(node: NodeID(1), worker: WorkerIndex(0))
    private static let bytes = (0..<50_000).map { UInt8(truncatingIfNeeded: $0 % 251) }

    /// An intake and the source of its records.
    private final class Pair {
        let (memory, near, far) = (LargeMemory(bytesMin: 8_192), SendBuffer(), SendBuffer())
        var intake = LargeIntake<Int>(.replicas, on: receiver.node)
        var now = Instant(nanoseconds: 1_000_000_000)
        var fetched: [(item: Int, record: LargeRecord?)] = []
        var failed: [Int] = []
        var requestedBytes = 0

        init(limit: Int = 32_000) {
            memory.setLimit(limit)
            near.large = memory
            for item in 1...2 {
                let range = RangeID(store: .inbox, number: 1)
                let name = LargeName(.entry, range: range, era: 1, number: UInt64(item))
                _ = intake.add(.init(name, from: source, size: bytes.count, item: item), now: now)
            }
        }

        /// Runs rounds of 100 ms, and loses the parts of those for which `isLost` holds.
        func run(_ rounds: Int, isLost: (Int) -> Bool = { _ in false }) {
            let record = bytes.withUnsafeBytes { LargeRecord(copying: $0) }
            for round in 0..<rounds {
                now = now + .milliseconds(100)
                failed += intake.advance(near, now: now).map(\.item)
                take(from: near, to: source) { body in
                    let wanted = try? LargeWanted(body)
                    requestedBytes += wanted?.count ?? 0
                    guard !isLost(round) else { return }
                    wanted?.respond(with: record, to: receiver, isLocal: false, far)
                }
                take(from: far, to: receiver) { body in
                    guard let end = try? intake.receivePart(body, from: source, near, now: now)
                    else { return }
                    fetched.append((end.offer.item, end.record))
                }
            }
        }

        private func take(
            from sender: SendBuffer, to target: WorkerAddress, _ body: (RawSpan) -> Void
        ) {
            let frames = sender.block(to: target).bytes.array
            sender.block(to: target).empty()
            #expect(frames.withUnsafeBytes { SendBuffer.forEachFrame(in: $0) { body($1) } })
        }
    }

    @Test("no byte of a record is requested until its pool has room")
    func waitsForRoom() {
        let pair = Pair()
        pair.run(100)
        #expect(pair.fetched.map(\.item) == [1] && pair.requestedBytes == Self.bytes.count)
        pair.fetched = []
        pair.run(20)
        #expect(pair.fetched.map(\.item) == [2] && pair.failed.isEmpty)
    }

    @Test("latency does not keep the window small, and one window spans several records")
    func fetchesAhead() {
        let pair = Pair(limit: 64 << 20)
        // Windows of 8, 16, 32 and 64 KiB cover both records.
        pair.run(4)
        #expect(pair.fetched.map(\.item) == [1, 2] && pair.requestedBytes == 2 * Self.bytes.count)
    }

    @Test("lost parts are requested again")
    func repeatsRequests() {
        let pair = Pair()
        pair.run(100) { $0 == 1 || $0 == 9 }
        let isSame = pair.fetched.first?.record?.withBytes { Array($0) } == Self.bytes
        #expect(isSame)
    }

    @Test("a silent source loses its offers, and their memory is released")
    func abandonsSilentSource() {
        let pair = Pair()
        pair.run(100) { $0 > 0 }
        #expect(pair.failed == [1, 2] && pair.memory.byteCount(of: .replicas) == 0)
    }

    @Test("a layer refers to a large entry until its value is replaced or deleted")
    func keepsValueByReference() {
        let (engine, key, head) = (MemoryEngine(isLayer: true), [UInt8]([7]), [UInt8]([1, 2]))
        let entry = Self.bytes.withUnsafeBytes { LargeRecord(copying: $0) }
        var batch = WriteBatch()
        for _ in 0..<2 {
            (batch.entry, batch.lasting) = (entry, entry.bytes)
            batch.put(key: key.span.bytes, head: head.span.bytes, tail: entry.bytes)
            engine.apply(batch)
            batch.removeAll()
            #expect(entry.block.references == 2 && engine.byteCount > entry.count)
        }
        var scanned: [UInt8] = []
        engine.scan(.all) { _, value in
            scanned += value.array
            return true
        }
        let found = engine.look(key.span.bytes)
        let isSame = scanned == head + Self.bytes && found == .value(scanned)
        #expect(isSame)
        engine.delete(key.span.bytes)
        #expect(entry.block.references == 1 && engine.byteCount < 100)
    }
}
