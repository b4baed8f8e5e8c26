import Broker
import Testing

/// The buckets that a worker remembers between owner resyncs.
struct SessionBucketsTests {
    @Test("a bucket is remembered for its session, and not for the next one in the same cell")
    func generations() {
        var buckets = SessionBuckets()
        buckets.record(700, at: 3, generation: 5)
        #expect(buckets.bucket(at: 3, generation: 5) == 700)
        #expect(buckets.bucket(at: 3, generation: 6) == nil)
        #expect(buckets.bucket(at: 2, generation: 5) == nil)
        #expect(buckets.bucket(at: 4, generation: 5) == nil)
    }
}
