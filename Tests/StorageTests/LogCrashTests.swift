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
            var story = LogStory(seed: seed.value)
            story.disk.operationsUntilCrash = moment
            do throws(StoreError) {
                _ = try story.live(groups: 40)
            } catch {
                #expect(story.disk.hasCrashed, "\(error)")
            }
            guard story.disk.hasCrashed else { break }
            story.disk.restart()
            let recovery = try story.live(groups: 0)
            #expect(recovery.damage.isEmpty, "power cut at write \(moment)")
            #expect(story.possible.contains(LogModel(recovery)), "power cut at write \(moment)")
            cuts += recovery.cut == nil ? 0 : 1
            removals += story.removals
        }
        #expect(cuts > 5 && removals > 5, "\(cuts) torn writes, \(removals) segments removed")
    }

    @Test(
        "a log survives repeated power failures, some of them during recovery",
        arguments: Seed.series(20))
    func manyLives(seed: Seed) throws {
        var story = LogStory(seed: seed.value)
        for life in 0..<60 {
            story.disk.operationsUntilCrash = 1 + story.random.below(30)
            do throws(StoreError) {
                let recovery = try story.live(groups: 20)
                #expect(recovery.damage.isEmpty, "run \(life)")
                #expect(story.possible.count > 0)
            } catch {
                #expect(story.disk.hasCrashed, "\(error)")
            }
            story.disk.restart()
            let recovery = try EntryLog.inspect(story.disk, as: EntryLogTests.identity)
            #expect(recovery.damage.isEmpty, "run \(life)")
            let isKnown = story.possible.contains(LogModel(recovery))
            #expect(isKnown, "run \(life)")
            if !isKnown { return }
        }
    }

    @Test(
        "a bit flip is detected, and ranges that it does not affect are recovered intact",
        arguments: Seed.series(10))
    func flippedBits(seed: Seed) throws {
        var story = LogStory(seed: seed.value)
        _ = try story.live(groups: 60)
        // Open and close the log cleanly, so that the last write is known to be synced.
        let (log, whole) = try EntryLog.open(
            story.disk, as: EntryLogTests.identity, segmentBytesMax: LogStory.segmentBytesMax)
        try log.close()
        var unharmed = 0
        for _ in 0..<200 {
            let segments = story.disk.segments()
            let segment = segments[story.random.below(segments.count)]
            let bit = story.random.below(try story.disk.read(segment).count * 8)
            story.disk.flipBit(bit, of: segment)
            defer { story.disk.flipBit(bit, of: segment) }
            do throws(StoreError) {
                let recovery = try EntryLog.inspect(story.disk, as: EntryLogTests.identity)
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
