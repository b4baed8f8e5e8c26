import Base
import KV
import TestKit
import Testing

@Suite("The entry log after power failures")
struct LogCrashTests {
    @Test("a power failure at any write loses no synced data", arguments: Seed.series(3))
    func everyWrite(seed: Seed) throws {
        var cuts = 0
        var removals = 0
        for moment in 1... {
            var workload = LogWorkload(seed: seed.value)
            workload.disk.operationsUntilCrash = moment
            do throws(StoreError) {
                _ = try workload.runProcess(groups: 40)
            } catch {
                #expect(workload.disk.hasCrashed, "\(error)")
            }
            guard workload.disk.hasCrashed else { break }
            workload.disk.restart()
            let recovery = try workload.runProcess(groups: 0)
            #expect(recovery.damage.isEmpty, "power cut at write \(moment)")
            #expect(workload.possible.contains(LogModel(recovery)), "power cut at write \(moment)")
            cuts += recovery.cut == nil ? 0 : 1
            removals += workload.removals
        }
        #expect(cuts > 5 && removals > 5, "\(cuts) torn writes, \(removals) segments removed")
    }

    @Test(
        "a log survives repeated power failures, some of them during recovery",
        arguments: Seed.series(20))
    func manyLives(seed: Seed) throws {
        var workload = LogWorkload(seed: seed.value)
        for life in 0..<60 {
            workload.disk.trailingZeros = life % 3 == 0 ? 700 : 0
            workload.disk.operationsUntilCrash = 1 + workload.random.below(30)
            do throws(StoreError) {
                let recovery = try workload.runProcess(groups: 20)
                #expect(recovery.damage.isEmpty, "run \(life)")
                #expect(workload.possible.count > 0)
            } catch {
                #expect(workload.disk.hasCrashed, "\(error)")
            }
            workload.disk.restart()
            let recovery = try EntryLog.inspect(workload.disk, as: EntryLogTests.identity)
            #expect(recovery.damage.isEmpty, "run \(life)")
            let isKnown = workload.possible.contains(LogModel(recovery))
            #expect(isKnown, "run \(life)")
            if !isKnown { return }
        }
    }

    @Test(
        "a bit flip is detected, and ranges that it does not affect are recovered intact",
        arguments: Seed.series(10))
    func flippedBits(seed: Seed) throws {
        var workload = LogWorkload(seed: seed.value)
        _ = try workload.runProcess(groups: 60)
        // Open and close the log cleanly, so that the last write is known to be synced.
        let (log, whole) = try EntryLog.open(
            workload.disk, as: EntryLogTests.identity, segmentBytesMax: LogWorkload.segmentBytesMax)
        try log.close()
        var unharmed = 0
        for _ in 0..<200 {
            let segments = workload.disk.segments()
            let segment = segments[workload.random.below(segments.count)]
            let bit = workload.random.below(try workload.disk.read(segment).count * 8)
            workload.disk.flipBit(bit, of: segment)
            defer { workload.disk.flipBit(bit, of: segment) }
            do throws(StoreError) {
                let recovery = try EntryLog.inspect(workload.disk, as: EntryLogTests.identity)
                #expect(!recovery.damage.isEmpty, "bit \(bit) of segment \(segment)")
                for range in recovery.ranges where !range.isDamaged {
                    unharmed += 1
                    #expect(whole.ranges.contains(range), "bit \(bit) of segment \(segment)")
                }
            } catch {
                #expect(error.kind == .newerFormat)
            }
        }
        #expect(unharmed > 0)
    }
}
