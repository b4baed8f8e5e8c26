import KV
import Testing

@Suite struct DiskWatchTests {
    /// Each element is the sync time in one second, in milliseconds.
    private func isSlow(after samples: [Int?], others: Int) -> Bool {
        var watch = DiskWatch()
        for (second, sample) in samples.enumerated() {
            watch.review(
                sample: sample.map { .milliseconds($0) }, others: .milliseconds(others),
                at: .seconds(second))
        }
        return watch.isSlow
    }

    @Test("a disk is slow only while it is far slower than the others, and not for one slow sync")
    func verdicts() {
        let slow = [Int?](repeating: 500, count: 8)
        #expect(isSlow(after: slow, others: 5))
        #expect(!isSlow(after: slow, others: 400))
        #expect(!isSlow(after: [900, nil, nil, nil, nil, nil], others: 5))
        #expect(isSlow(after: slow + repeatElement(5, count: 4), others: 5))
        #expect(!isSlow(after: slow + repeatElement(5, count: 6), others: 5))
    }
}
