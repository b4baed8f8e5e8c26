import Base
import EventLoops
import Glibc
import KV
import RangeSimulation
import TestKit
import Testing

/// A log on real files that holds a vote, and the entries that a test has appended.
private final class LogOnFiles {
    let directory: TemporaryDirectory
    let disk: FileDisk
    let log: EntryLog
    private(set) var values: [[UInt8]] = []

    init(writesDirectly: Bool = true, segmentBytesMax: Int = 4 << 20) throws {
        directory = try TemporaryDirectory()
        disk = FileDisk(folder: directory.path, writesDirectly: writesDirectly)
        let identity = EntryLogTests.identity
        log = try EntryLog.open(disk, as: identity, segmentBytesMax: segmentBytesMax).log
        let batch = LogBatch()
        batch.setVote(EntryLogTests.vote(1), of: EntryLogTests.range)
        try log.appendAndSync([batch])
    }

    /// A log that writes directly pads its segment with zeros.
    func writesDirectly() throws -> Bool { try disk.read(1).count > log.byteCount }

    static func direct(segmentBytesMax: Int = 4 << 20) throws -> LogOnFiles {
        let files = try LogOnFiles(segmentBytesMax: segmentBytesMax)
        try #require(try files.writesDirectly())
        return files
    }

    /// A batch with the next entry. None of its `size` bytes is zero.
    func next(_ size: Int) -> LogBatch {
        let value = [UInt8](repeating: UInt8(1 + values.count % 255), count: size)
        values.append(value)
        let batch = LogBatch()
        batch.token = UInt64(values.count)
        batch.beginEntries(of: EntryLogTests.range, at: batch.token)
        batch.appendEntry(term: 1, kind: 1, value.span.bytes)
        return batch
    }

    func inspect() throws -> LogRecovery { try EntryLog.inspect(disk, as: EntryLogTests.identity) }
}

@Suite("Direct writes of the entry log", .timeLimit(.minutes(5)))
struct DirectWriteTests {
    private static func inspect(segment bytes: [UInt8]) throws -> LogRecovery {
        let disk = SimulatedDisk(seed: 1)
        try disk.create(1, beginningWith: bytes, reserve: 0)
        return try EntryLog.inspect(disk, as: EntryLogTests.identity)
    }

    private static func loop() throws -> EventLoop {
        try EventLoop(
            worker: WorkerIndex(0), fabric: try MailFabric(workers: 1, ringCapacity: 2),
            options: LoopOptions(), poller: .uring, listeners: [])
    }

    private static let needsDirectWrites = ConditionTrait.enabled(
        if: try LogOnFiles().writesDirectly(), "needs a temporary directory with direct writes")
    private static let needsRing = ConditionTrait.enabled(
        if: (try? loop().shutDown()) != nil, "needs io_uring")

    @Test(
        "any mix of direct and cached writes is read back",
        arguments: Seed.series(3), [true, false])
    func mixedWrites(seed: Seed, writesDirectly: Bool) throws {
        var random = seed.random()
        let files = try LogOnFiles(writesDirectly: writesDirectly, segmentBytesMax: 1 << 20)
        for _ in 0..<150 {
            let sizeMax = [100, 600, 5_000, 20_000, 400_000][random.below(5)]
            let batches = [files.next(random.below(sizeMax))]
            if random.chance(percent: 20) {
                try files.log.append(batches)
            } else if random.chance(percent: 50), let write = files.log.stage(batches) {
                try files.log.finishStaged(write.perform())
            } else {
                try files.log.appendAndSync(batches)
            }
        }
        let recovery = try files.inspect()
        #expect(recovery.damage.isEmpty && recovery.cut == nil)
        let isSame = EntryLogTests.values(recovery) == files.values
        #expect(isSame && files.log.segmentCount > 1)
    }

    @Test("groups that take several direct writes are read back between small ones")
    func bulkWrites() throws {
        let files = try LogOnFiles(segmentBytesMax: 16 << 20)
        for size in [100, 2 * LogLimits.bulkBytes + 1, 100, LogLimits.bulkBytes - 4_096, 300_000] {
            try files.log.appendAndSync([files.next(size)])
        }
        let recovery = try files.inspect()
        let isSame = EntryLogTests.values(recovery) == files.values
        #expect(isSame && recovery.damage.isEmpty && recovery.cut == nil)
    }

    @Test("zeros are written one step ahead, and removed when the log is closed", needsDirectWrites)
    func zeros() throws {
        let files = try LogOnFiles.direct()
        let length = try files.disk.read(1).count
        #expect(length == LogLimits.zeroStepBytes + DirectWrite.blockBytes)
        for _ in 0..<20 { try files.log.appendAndSync([files.next(1_000)]) }
        #expect(try files.disk.read(1).count == length)
        try files.log.close()
        #expect(try files.disk.read(1).count == files.log.byteCount)
    }

    @Test(
        "a torn direct write keeps earlier entries, whichever sectors reach the disk",
        needsDirectWrites)
    func tornWrite() throws {
        let files = try LogOnFiles.direct()
        // The new group's header starts 10 bytes before the end of the first block.
        let groupOverhead = 73
        try files.log.appendAndSync([files.next(4_086 - files.log.byteCount - groupOverhead)])
        #expect(files.log.byteCount == 4_086)
        let before = try files.disk.read(1).prefix(8_192)
        try files.log.appendAndSync([files.next(1_500)])
        let after = try files.disk.read(1)
        for written in 0..<32 {
            var bytes = Array(before)
            for sector in 0..<5 where written & (1 << sector) != 0 {
                let range = (7 + sector) * 512..<(8 + sector) * 512
                bytes[range] = after[range]
            }
            let recovery = try Self.inspect(segment: bytes)
            let expected = Array(files.values.prefix(written == 31 ? 2 : 1))
            #expect(recovery.damage.isEmpty, "sectors \(written)")
            #expect(EntryLogTests.values(recovery) == expected, "sectors \(written)")
        }
    }

    @Test(
        "a flipped bit in the last group is damage, although zeros follow the group",
        needsDirectWrites)
    func damageBeforeZeros() throws {
        let files = try LogOnFiles.direct()
        let start = files.log.byteCount
        try files.log.appendAndSync([files.next(10)])
        let intact = Array(try files.disk.read(1).prefix(2_048))
        for bit in start * 8..<files.log.byteCount * 8 {
            var bytes = intact
            bytes[bit / 8] ^= 1 << UInt8(bit % 8)
            #expect(try !Self.inspect(segment: bytes).damage.isEmpty, "bit \(bit)")
        }
    }

    @Test("a group is not staged after unsynced data, or if it is large", needsDirectWrites)
    func notStaged() throws {
        let files = try LogOnFiles.direct()
        for size in [LogLimits.smallGroupBytesMax, 10] {
            let batch = files.next(size)
            #expect(files.log.stage([batch]) == nil)
            try files.log.append([batch])
        }
        #expect(EntryLogTests.values(try files.inspect()) == files.values)
    }

    @Test(
        "a direct write that is short, cancelled or refused is repeated through the page cache",
        needsDirectWrites,
        arguments: [0, 512, -EINVAL, -ECANCELED, -EAGAIN])
    func fallback(result: Int32) throws {
        let files = try LogOnFiles.direct()
        #expect(files.log.stage([files.next(5_000)]) != nil)
        try files.log.finishStaged(result)
        try files.log.appendAndSync([files.next(10)])
        #expect(EntryLogTests.values(try files.inspect()) == files.values)
    }

    @Test("a direct write that fails is reported", needsDirectWrites, arguments: [EIO, ENOSPC])
    func failure(code: Int32) throws {
        let files = try LogOnFiles.direct()
        #expect(files.log.stage([files.next(10)]) != nil)
        let error = #expect(throws: StoreError.self) { try files.log.finishStaged(-code) }
        #expect(error?.kind == (code == EIO ? .inputOutput : .full))
        #expect(error?.path == files.disk.path(of: 1))
    }

    @Test(
        "the ring writes small groups and the thread the others, in one order", needsDirectWrites,
        needsRing)
    func ringAndThread() throws {
        let files = try LogOnFiles.direct(segmentBytesMax: 1 << 19)
        let loop = try Self.loop()
        defer { loop.shutDown() }
        let ring = try #require(WriteRing(loop))
        let done = Guarded<[UInt64]>([])
        let writer = LogWriter(files.log, now: { .zero }) { batch in
            done.withLock { $0.append(batch.token) }
        }
        var onRing = 0
        for round in 1...100 {
            for _ in 0...round % 2 {
                #expect(writer.enqueue(files.next(round % 10 == 0 ? 40_000 : 1_000)))
                writer.startWrite(on: ring)
            }
            let isWritten = Patience.waits {
                loop.turn(waitingAtMost: .zero)
                let tokens = writer.takeWritten().map(\.token)
                onRing += tokens.count
                done.withLock { $0 += tokens }
                writer.startWrite(on: ring)
                return done.withLock { $0.count } == files.values.count
            }
            #expect(isWritten)
        }
        writer.stop()
        #expect(done.withLock { $0 } == Array(1...150))
        #expect(onRing > 0 && onRing < 150 && writer.status.segmentCount > 1)
        #expect(writer.metrics.batches == 150 && writer.metrics.syncs == writer.metrics.groups)
        let isSame = EntryLogTests.values(try files.inspect()) == files.values
        #expect(isSame)
    }

    @Test(
        "the thread, and not the loop, repeats a write that the ring cancelled", needsDirectWrites,
        needsRing)
    func cancelledRingWrite() throws {
        let files = try LogOnFiles.direct()
        let loop = try Self.loop()
        let ring = try #require(WriteRing(loop))
        let done = CompletionCount()
        let writer = Self.idleWriter(files, loop, ring, done)
        #expect(writer.enqueue(files.next(10)))
        writer.startWrite(on: ring)
        loop.shutDown()
        ring.complete(-ECANCELED)
        #expect(writer.takeWritten().isEmpty)
        let last = UInt64(files.values.count)
        #expect(Patience.waits { done.waitForTokens(0).last == last })
        writer.stop()
        #expect(try files.inspect().ranges.first?.entries.map(\.bytes) == files.values)
    }

    @Test(
        "a completed write wakes a loop with an interval, during its pause or after it",
        needsDirectWrites, needsRing, arguments: [Duration.seconds(60), .microseconds(1)])
    func writeWithInterval(interval: Duration) throws {
        let files = try LogOnFiles.direct()
        let loop = try Self.loop()
        let ring = try #require(WriteRing(loop))
        let writer = Self.idleWriter(files, loop, ring, CompletionCount())
        loop.limitWakeUps(to: interval)
        let deadline = EventLoop.clock + .seconds(50)
        for _ in 0..<5 {
            #expect(writer.enqueue(files.next(10)))
            writer.startWrite(on: ring)
            loop.requestTurn()
            while writer.takeWritten().isEmpty, EventLoop.clock < deadline {
                loop.turn(waitingAtMost: .seconds(60))
            }
        }
        #expect(EventLoop.clock < deadline)
        // A shutdown waits for such a write too.
        #expect(writer.enqueue(files.next(10)))
        writer.startWrite(on: ring)
        loop.shutDown()
        #expect(writer.takeWritten().count == 1)
        writer.stop()
    }

    /// A writer that has synced once and whose thread is idle, so that the ring gets the next
    /// group.
    private static func idleWriter(
        _ files: LogOnFiles, _ loop: EventLoop, _ ring: WriteRing, _ done: CompletionCount
    ) -> LogWriter {
        let writer = LogWriter(files.log, now: { .zero }, onComplete: { done.note($0) })
        let earlier = files.values.count
        let isIdle = Patience.waits {
            loop.turn(waitingAtMost: .zero)
            if !writer.takeWritten().isEmpty { return true }
            if writer.metrics.batches == files.values.count - earlier {
                #expect(writer.enqueue(files.next(10)))
                writer.startWrite(on: ring)
            }
            return false
        }
        #expect(isIdle)
        return writer
    }

    @Test(
        "a stop waits for the ring's write, and then writes the queued batches", needsDirectWrites,
        needsRing)
    func stopWithWriteInFlight() throws {
        let files = try LogOnFiles.direct()
        let loop = try Self.loop()
        let ring = try #require(WriteRing(loop))
        let done = CompletionCount()
        let writer = Self.idleWriter(files, loop, ring, done)
        for _ in 0..<2 {
            #expect(writer.enqueue(files.next(10)))
            writer.startWrite(on: ring)
        }
        #expect(writer.waitingBytes > 0)
        loop.shutDown()
        writer.stop()
        let last = UInt64(files.values.count)
        #expect(Array(done.waitForTokens(0).suffix(2)) == [last - 1, last])
        #expect(EntryLogTests.values(try files.inspect()) == files.values)
    }

    @Test(
        "a compaction that the ring writes removes the covered segments", needsDirectWrites,
        needsRing)
    func compaction() throws {
        let files = try LogOnFiles.direct(segmentBytesMax: 1 << 19)
        let loop = try Self.loop()
        defer { loop.shutDown() }
        let ring = try #require(WriteRing(loop))
        for size in [400_000, 200_000] { try files.log.appendAndSync([files.next(size)]) }
        let writer = Self.idleWriter(files, loop, ring, CompletionCount())
        let batch = LogBatch()
        batch.compact(EntryLogTests.range, through: LogPosition(index: 2, term: 1))
        #expect(writer.status.segmentCount == 2 && writer.enqueue(batch))
        writer.startWrite(on: ring)
        let isWritten = Patience.waits {
            loop.turn(waitingAtMost: .zero)
            return writer.takeWritten().count == 1
        }
        #expect(isWritten)
        #expect(Patience.waits { writer.status.segmentCount == 1 })
        writer.stop()
    }
}
