import KV
import Testing

@Suite("The watch over a node's workers")
struct LoopWatchTests {
    @Test("a worker without turns is stuck after five reviews, and hopeless after ten")
    func stuck() {
        var watch = LoopWatch()
        for review in 0...10 {
            watch.review(turns: [UInt64(review), 7])
            #expect(watch.hasStuckWorker == (review >= 5))
            #expect(watch.hopelessWorker == (review == 10 ? 1 : nil))
        }
        watch.review(turns: [11, 8])
        #expect(!watch.hasStuckWorker && watch.hopelessWorker == nil)
    }
}
