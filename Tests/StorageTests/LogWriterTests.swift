import Base
import Foundation
import KV
import RangeSimulation
import TestKit
import Testing

/// Collects the log writer's completions and errors, and lets a test wait for them.
final class CompletionCount: @unchecked Sendable {
    // Guarded by `condition`.
    private let condition = NSCondition()
    private var tokens: [UInt64] = []
    private var errors: [StoreError] = []

    func note(_ batch: LogBatch) { change { tokens.append(batch.token) } }
    func note(_ error: StoreError) { change { errors.append(error) } }

    private func change(_ body: () -> Void) {
        condition.lock()
        body()
        condition.broadcast()
        condition.unlock()
    }

    func waitForTokens(_ count: Int) -> [UInt64] {
        condition.lock()
        defer { condition.unlock() }
        while tokens.count < count { condition.wait() }
        return tokens
    }

    func waitForError() -> StoreError {
        condition.lock()
        defer { condition.unlock() }
        while errors.isEmpty { condition.wait() }
        return errors[0]
    }
}

@Suite("The log writer", .timeLimit(.minutes(5)))
struct LogWriterTests {
    @Test("batches from several threads are written and complete in per-thread order")
    func manyThreads() throws {
        let disk = SimulatedDisk(seed: 1)
        let (log, _) = try EntryLog.open(disk, as: EntryLogTests.identity)
        let done = CompletionCount()
        let writer = LogWriter(log, now: { .zero }, onComplete: { done.note($0) })
        let threads = BlockingPool(threadCount: 3, queueLimit: 3)
        for thread in 1...3 as ClosedRange<UInt64> {
            let isTaken = threads.submit {
                let range = RangeID(store: .inbox, number: thread)
                for number in 1...200 as ClosedRange<UInt64> {
                    let batch = LogBatch()
                    if number == 1 { batch.setVote(EntryLogTests.vote(1), of: range) }
                    batch.beginEntries(of: range, at: number)
                    batch.appendEntry(term: 1, kind: 0, [UInt8(thread)].span.bytes)
                    batch.token = thread << 32 | number
                    batch.isDurable = thread != 2
                    while !writer.submit(batch) { sched_yield() }
                }
            }
            #expect(isTaken)
        }
        let tokens = done.waitForTokens(600)
        threads.stop()
        writer.stop()
        for thread in 1...3 as ClosedRange<UInt64> {
            let own = tokens.filter { $0 >> 32 == thread }.map { $0 & 0xFFFF_FFFF }
            #expect(own == Array(1...200))
        }
        #expect(writer.metrics.batches == 600)
        #expect(writer.metrics.groups <= 600 && writer.metrics.syncs <= writer.metrics.groups)
        let recovery = try EntryLog.inspect(disk, as: EntryLogTests.identity)
        #expect(recovery.ranges.map(\.entries.count) == [200, 200, 200])
    }

    @Test("batches submitted before a stop are written before the stop returns")
    func stop() throws {
        let disk = SimulatedDisk(seed: 1)
        let (log, _) = try EntryLog.open(disk, as: EntryLogTests.identity)
        let done = CompletionCount()
        let writer = LogWriter(log, now: { .zero }, onComplete: { done.note($0) })
        let batch = LogBatch()
        batch.setVote(EntryLogTests.vote(1), of: EntryLogTests.range)
        #expect(writer.submit(batch))
        for index in 1...50 as ClosedRange<UInt64> {
            #expect(writer.submit(EntryLogTests.batch(from: index, term: 1, [1])))
        }
        writer.stop()
        #expect(done.waitForTokens(51).count == 51)
        #expect(!writer.submit(EntryLogTests.batch(from: 51, term: 1, [1])))
        let recovery = try EntryLog.inspect(disk, as: EntryLogTests.identity)
        #expect(EntryLogTests.values(recovery).count == 50)
    }

    @Test("syncs are at least the sync interval apart")
    func syncInterval() throws {
        let disk = SimulatedDisk(seed: 1)
        let (log, _) = try EntryLog.open(disk, as: EntryLogTests.identity)
        let done = CompletionCount()
        let start = ContinuousClock.now
        let writer = LogWriter(
            log, syncInterval: .milliseconds(5),
            now: { .zero + (ContinuousClock.now - start) }, onComplete: { done.note($0) })
        for number in 1...20 as ClosedRange<UInt64> {
            let batch = LogBatch()
            batch.setVote(EntryLogTests.vote(number), of: EntryLogTests.range)
            #expect(writer.submit(batch))
            #expect(done.waitForTokens(Int(number)).count == Int(number))
        }
        #expect(writer.metrics.syncs == 20)
        #expect(ContinuousClock.now - start >= .milliseconds(19 * 5))
        writer.stop()
    }

    @Test("a failed sync is not retried, and no batch completes after it")
    func failedSync() throws {
        let disk = SimulatedDisk(seed: 1)
        let (log, _) = try EntryLog.open(disk, as: EntryLogTests.identity)
        let done = CompletionCount()
        let writer = LogWriter(
            log, now: { .zero }, onFailure: { done.note($0) }, onComplete: { done.note($0) })
        let batch = LogBatch()
        batch.setVote(EntryLogTests.vote(1), of: EntryLogTests.range)
        disk.operationsUntilCrash = 2
        #expect(writer.submit(batch))
        #expect(done.waitForError().problem == "has no power")
        #expect(!writer.submit(EntryLogTests.batch(from: 1, term: 1, [1])))
        writer.stop()
        #expect(disk.syncs == 1)
        #expect(done.waitForTokens(0) == [])
    }

    @Test("a process that cannot write its log exits immediately and prints the reason")
    func endOfProcess() async {
        let result = await #expect(
            processExitsWith: .exitCode(74), observing: [\.standardErrorContent]
        ) {
            LogWriter.exitProcess(StoreError(.full, "/data/log/1.log", "the disk is full"))
        }
        let text = String(decoding: result?.standardErrorContent ?? [], as: UTF8.self)
        #expect(text.contains("/data/log/1.log: the disk is full"))
    }
}
