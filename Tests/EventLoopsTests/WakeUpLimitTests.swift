import Base
import EventLoops
import TestKit
import Testing

struct WakeUpLimitTests {
    private let start = Instant(nanoseconds: 1_000_000_000)

    private func limit(_ interval: Duration) -> WakeUpLimit {
        var limit = WakeUpLimit()
        limit.interval = interval
        limit.beginTurn(at: start, hasWaited: true, reads: 1_000)
        return limit
    }

    @Test("a loop pauses until one interval after it woke, however many turns it has run since")
    func restOfInterval() {
        var limit = limit(.milliseconds(2))
        #expect(limit.pause(at: start + .microseconds(500), reads: 1_003) == 1_500_000)
        limit.beginTurn(at: start + .microseconds(500), hasWaited: false, reads: 1_003)
        #expect(limit.pause(at: start + .microseconds(800), reads: 1_003) == 1_200_000)
    }

    @Test("a loop does not pause without an interval, or when its turns have taken all of it")
    func noPause() {
        #expect(limit(.zero).pause(at: start, reads: 1_000) == 0)
        for spent in [1_990, 2_000, 9_000] {
            let now = start + .microseconds(spent)
            #expect(limit(.milliseconds(2)).pause(at: now, reads: 1_000) == 0)
        }
    }

    @Test("a loop does not pause after a turn with many reads")
    func fullTurn() {
        let reads = 1_000 + WakeUpLimit.fullTurnReads
        #expect(limit(.milliseconds(2)).pause(at: start, reads: reads - 1) > 0)
        #expect(limit(.milliseconds(2)).pause(at: start, reads: reads) == 0)
    }

    @Test("mail interrupts only a few pauses in each interval")
    func mailTurns() {
        var limit = limit(.milliseconds(2))
        for _ in 0..<WakeUpLimit.mailTurnsMax {
            #expect(limit.allowsMailTurn)
            limit.recordMailTurn()
            limit.beginTurn(at: start, hasWaited: false, reads: 1_000)
        }
        #expect(!limit.allowsMailTurn)
        limit.beginTurn(at: start + .milliseconds(2), hasWaited: true, reads: 1_000)
        #expect(limit.allowsMailTurn)
    }

    @Test("loops that share a pause pool their mail turns", arguments: [(2, 4), (64, 8)])
    func pooledMailTurns(loops: Int, turns: Int) {
        var limit = WakeUpLimit(loops: loops)
        for _ in 1..<turns { limit.recordMailTurn() }
        #expect(limit.allowsMailTurn)
        limit.recordMailTurn()
        #expect(!limit.allowsMailTurn)
    }

    @Test(
        "mail from another thread interrupts a pause, and that turn reads no input",
        arguments: PollerKind.backends)
    func interruption(poller: PollerKind) throws {
        let rig = try LoopRig(poller)
        let client = rig.connect().client
        rig.turn(3)
        rig.loop.limitWakeUps(to: .seconds(60))
        client.send([1])
        let handle = rig.loop.handle
        let thread = BlockingPool(threadCount: 1, queueLimit: 1)
        defer { thread.stop() }
        _ = thread.submit {
            // The result is the same if the mail arrives before the pause.
            BlockingPool.pause(.milliseconds(5))
            _ = handle.post([7])
        }
        rig.turn()
        #expect(rig.handler.receivedMail.map(\.bytes) == [[7]])
        #expect(rig.loop.counters.bytesIn == 0 && !rig.loop.hasPolled)
        rig.loop.limitWakeUps(to: .zero)
        #expect(rig.run { rig.loop.counters.bytesIn == 1 })
    }

    @Test("a loop that pauses still echoes every byte", arguments: PollerKind.backends)
    func echo(poller: PollerKind) throws {
        let rig = try LoopRig(poller)
        rig.handler.echoBytes()
        let client = rig.connect().client
        rig.loop.limitWakeUps(to: .milliseconds(5))
        var rounds: UInt8 = 0
        // On a busy machine, a turn may take the whole interval.
        while rounds < 3 || rig.loop.counters.pauses == 0 && rounds < .max {
            rounds += 1
            client.send([rounds])
            #expect(rig.collect(client, count: 1) == [rounds])
        }
        #expect(rig.loop.counters.pauses > 0)
    }
}
