import SinkRuntime
import Testing

@Suite("Smaller batches for a destination that keeps failing")
struct SizeTrialTests {
    /// Returns the sizes of the first 40 batches that pass. `accepts` gets a batch's size and the
    /// failures before it.
    private func passed(_ accepts: (_ size: Int, _ failures: Int) -> Bool) -> [Int] {
        var trial = SizeTrial()
        var sizes: [Int] = []
        var failures = 0
        while sizes.count < 40, failures < 20 {
            let size = min(1_000, trial.limit)
            if accepts(size, failures) {
                trial.recordSuccess(of: size)
                sizes.append(size)
                failures = 0
            } else {
                failures += 1
                trial.recordFailure(of: size, inRow: failures)
            }
        }
        return sizes
    }

    @Test("a destination that limits the size gets batches of at least half its limit")
    func limitOfSize() {
        let sizes = passed { size, _ in size <= 100 }
        #expect(sizes.count == 40 && sizes.allSatisfy { $0 >= 50 }, "\(sizes)")
    }

    @Test("under a limit of rate, at least every second batch is full", arguments: 0...12)
    func limitOfRate(wait: Int) {
        let sizes = passed { _, failures in failures >= wait }
        #expect(sizes.count { $0 == 1_000 } >= (wait < 5 ? 40 : 20), "\(sizes)")
    }
}
