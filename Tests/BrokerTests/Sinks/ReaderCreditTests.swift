import Base
import Inbox
import SinkRuntime
import Testing

@Suite("The credit of a sink's reader")
struct ReaderCreditTests {
    @Test("a reader with credit notices that its oldest entry keeps later ones back")
    func heldBackByOldest() {
        var credit = ReaderCredit(
            SessionName(tenant: [1], clientID: [2]), OwnerEpoch(1),
            window: (messages: 1 << 16, bytes: 1 << 25))
        _ = credit.grant(now: .zero)
        func isHeldBack(oldest: UInt64, newest: UInt64) -> Bool {
            var progress = QueueProgress()
            progress.oldestSequence = oldest
            progress.newestSequence = newest
            credit.check(progress, now: .zero)
            return credit.isHeldBackByOldest
        }
        let windowEnd = 11 + InboxLimits.packetIDWindow
        #expect(!isHeldBack(oldest: 11, newest: windowEnd - 1))
        #expect(isHeldBack(oldest: 11, newest: windowEnd))
        #expect(!isHeldBack(oldest: .max, newest: windowEnd))
    }
}
