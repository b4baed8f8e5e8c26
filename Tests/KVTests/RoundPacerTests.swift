import Base
import KV
import Testing

@Suite("Rounds in a large cluster")
struct RoundPacerTests {
    /// Offers a request every `gap` milliseconds for a second, unless all `clients` are waiting.
    private func run(
        nodes: Int, clients: Int, gap: Int, roundTime: Int = 0
    ) -> (rounds: Int, longestWait: Int) {
        var (pacer, roundEnd) = (RoundPacer(), 0)
        var (waiting, rounds, longestWait) = ([Int](), 0, 0)
        for time in 1_000..<2_000 {
            if time % gap == 0, waiting.count < clients { waiting.append(time) }
            let delays = pacer.delays(
                requests: waiting.count, isLastRoundOpen: time < roundEnd, nodes: nodes,
                now: .zero + .milliseconds(time),
                wallTime: WallTime(milliseconds: UInt64(time)))
            guard !delays, let oldest = waiting.first else { continue }
            roundEnd = time + roundTime
            (waiting, rounds, longestWait) = ([], rounds + 1, max(longestWait, time - oldest))
        }
        return (rounds, longestWait)
    }

    @Test("many clients share one round per interval")
    func shared() {
        let (rounds, longestWait) = run(nodes: 12, clients: 100, gap: 1)
        #expect(rounds <= 105 && longestWait <= 10)
    }

    @Test("a round waits for a slow one before it, but for at most 50 ms")
    func slow() {
        #expect(run(nodes: 12, clients: 100, gap: 1, roundTime: 25).rounds <= 35)
        #expect(run(nodes: 12, clients: 100, gap: 1, roundTime: 5_000).longestWait <= 50)
    }

    @Test("nothing waits in a small cluster or a quiet range")
    func immediate() {
        #expect(run(nodes: 3, clients: 100, gap: 1).longestWait == 0)
        #expect(run(nodes: 12, clients: 100, gap: 51).longestWait == 0)
    }

    @Test("one client that awaits each response is hardly slowed")
    func sequential() { #expect(run(nodes: 12, clients: 1, gap: 1).rounds >= 900) }
}
