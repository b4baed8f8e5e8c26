import CMallocCount
import Testing
import apus_bench

@Suite("Benchmark counters")
struct MeasurementTests {
    private final class Box {
        var number = 0
        init(_ number: Int) { self.number = number }
    }

    @Test(
        "allocations and their bytes are counted per operation",
        .enabled(if: CMallocCount_countsAllocations(), "needs a build without a sanitizer"))
    func countsAllocations() {
        let cost = Measurement.counts(
            { count in
                var sum: UInt64 = 0
                for index in 0..<count {
                    let memory = UnsafeMutableRawPointer.allocate(byteCount: 100, alignment: 8)
                    memory.storeBytes(of: UInt8(truncatingIfNeeded: index), as: UInt8.self)
                    sum &+= UInt64(memory.load(as: UInt8.self))
                    memory.deallocate()
                }
                return sum
            }, 100)
        #expect(cost.mallocs == 1)
        #expect(cost.bytes == 100)
    }

    @Test(
        "a one-time allocation is not attributed to operations",
        .enabled(if: CMallocCount_countsAllocations(), "needs a build without a sanitizer"))
    func leavesPreparationOut() {
        let cost = Measurement.counts(
            { count in
                let memory = UnsafeMutablePointer<UInt64>.allocate(capacity: 64)
                defer { memory.deallocate() }
                memory.initialize(repeating: 1, count: 64)
                var sum: UInt64 = 0
                for index in 0..<count { sum &+= memory[index & 63] }
                return sum
            }, 100)
        #expect(cost.mallocs == 0)
        #expect(cost.bytes == 0)
    }

    @Test("retains and releases are counted")
    func countsReferences() {
        let box = Unmanaged.passRetained(Box(3))
        defer { box.release() }
        let cost = Measurement.counts(
            { count in
                // Use separate loops, or the optimiser removes both calls.
                for _ in 0..<count { _ = box.retain() }
                for _ in 0..<count { box.release() }
                return UInt64(count)
            }, 100)
        // An unoptimised build may count more.
        #expect(cost.retains >= 1)
        #expect(cost.releases >= 1)
        #expect(cost.retains == cost.releases)
    }

    @Test("an operation on plain memory counts no allocations, retains or releases")
    func countsNothing() {
        let word = UnsafeMutablePointer<UInt64>.allocate(capacity: 1)
        word.initialize(to: 1)
        defer { word.deallocate() }
        let cost = Measurement.counts(
            { count in
                var left = count
                while left > 0 {
                    word.pointee = word.pointee &* 3 &+ 1
                    left &-= 1
                }
                return word.pointee
            }, 100)
        #expect(cost.mallocs == 0)
        #expect(cost.retains == 0)
        #expect(cost.releases == 0)
    }

    @Test("nothing is counted once a measurement has ended")
    func endsCounting() {
        _ = Measurement.counts({ UInt64($0) }, 10)
        #expect(CMallocCount_countReferences(false) == false)
    }

    @Test("a missing or empty dump yields no instruction count")
    func needsBothDumps() {
        let scenario = Scenario(name: "a", what: "", count: 20, make: { { UInt64($0) } })
        func instructions(_ totals: [String: Double]) -> Double? {
            Callgrind.instructions(of: scenario, in: totals)
        }
        #expect(instructions(["a single": 150, "a double": 250]) == 10)
        #expect(instructions(["a single": 150]) == nil)
        #expect(instructions(["a single": 0, "a double": 0]) == nil)
    }

    @Test("the marker and the total are parsed from a callgrind dump")
    func readsDump() throws {
        let dump = """
            # callgrind format
            version: 1
            desc: Trigger: Client Request: ring double
            events: Ir
            summary: 61

            totals: 123456
            """
        let found = try #require(Callgrind.parse(dump))
        #expect(found.mark == "ring double")
        #expect(found.total == 123_456)
        #expect(Callgrind.parse("desc: Trigger: Program termination\ntotals: 5") == nil)
    }
}
