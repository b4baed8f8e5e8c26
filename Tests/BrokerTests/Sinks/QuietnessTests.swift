import Base
import Inbox
import SinkRuntime
import Testing

@Suite("A quiet sink")
struct QuietnessTests {
    private let later = Instant.zero + SinkLimits.quietTime

    @Test("a sink is quiet once it has been idle for long enough, until anything happens")
    func quiet() {
        var quietness = Quietness(now: .zero)
        quietness.recordReview(isIdle: true, now: .zero + SinkLimits.quietTime / 2)
        #expect(!quietness.isQuiet)
        quietness.recordReview(isIdle: true, now: later)
        #expect(quietness.isQuiet)
        let wasQuiet = quietness.recordActivity(now: later)
        #expect(wasQuiet)
        // This review has looked at the queue before the activity.
        quietness.recordReview(isIdle: true, now: later)
        #expect(!quietness.isQuiet)
        quietness.recordReview(isIdle: false, now: later + SinkLimits.quietInterval)
        #expect(!quietness.isQuiet)
    }

    @Test("a reader renews its credit before it rests, and checks at once when it is woken")
    func credit() {
        var credit = ReaderCredit(
            SessionName(tenant: [1], clientID: [2]), OwnerEpoch(1), window: (100, 1_000))
        _ = credit.grant(now: .zero)
        credit.isQuiet = true
        credit.check(nil, now: later)
        #expect(credit.checkAt < later + SinkLimits.quietTime, "the range has not responded")
        credit.check(QueueProgress(), now: later)
        let renewed = credit.grant(now: later)
        #expect(renewed?.restarts == true)
        #expect(credit.checkAt == later + SinkLimits.quietInterval)
        credit.isQuiet = false
        #expect(credit.checkAt <= later)
    }
}
