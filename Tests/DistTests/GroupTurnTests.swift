import Base
import Dist
import Testing

/// Tests how the members of a shared group take turns, in isolation from a plan.
@Suite("Turns in a shared group")
struct GroupTurnTests {
    private var turn = GroupTurn()
    private var now = Instant.zero + .seconds(1)

    /// The members that receive the next `messages` messages, sent at intervals of `span`.
    private mutating func receivers(
        _ messages: Int, of members: Int, every span: Duration
    ) -> [Int] {
        (0..<messages).map { _ in
            let member = turn.first(of: members, now: now)
            turn.give(to: member, of: members, mayRun: true)
            now = now + span
            return member
        }
    }

    @Test("members of a quiet group alternate")
    mutating func quiet() {
        #expect(
            receivers(9, of: 3, every: .milliseconds(1)) == [0, 1, 2, 0, 1, 2, 0, 1, 2])
        #expect(receivers(300, of: 100, every: .microseconds(30)).suffix(3) == [0, 1, 2])
    }

    @Test("members of a busy group get runs of messages, and their shares differ by at most 1/16")
    mutating func busy() {
        var parts = [Int](repeating: 0, count: 10)
        for step in 1...40 {
            for member in receivers(1_000, of: 10, every: .microseconds(10)) { parts[member] += 1 }
            for part in parts { #expect(abs(part - step * 100) <= 8 + step * 100 / 16) }
        }
        let list = receivers(10_000, of: 10, every: .microseconds(10))
        let changes = zip(list, list.dropFirst()).count { $0 != $1 }
        #expect((20...60).contains(changes))
        // A pause resets the rate estimate, so the members alternate again.
        now = now + .seconds(1)
        let later = receivers(100, of: 10, every: .microseconds(10))
        #expect(zip(later, later.dropFirst()).allSatisfy { $0 != $1 })
    }

    @Test("a large group that is slowed by round-robin switches to runs within a second")
    mutating func begins() {
        var list: [Int] = []
        let end = now + .seconds(1)
        while now < end {
            let member = turn.first(of: 1_000, now: now)
            turn.give(to: member, of: 1_000, mayRun: true)
            now = now + .microseconds(list.last == member ? 1 : 15)
            list.append(member)
        }
        let last = list.suffix(10_000)
        #expect(zip(last, last.dropFirst()).count { $0 != $1 } < 500)
    }

    @Test("a member without capacity is skipped and loses its turn")
    mutating func full() {
        _ = receivers(20_000, of: 4, every: .microseconds(10))
        let member = turn.first(of: 4, now: now)
        let next = (member + 1) % 4
        turn.give(to: next, of: 4, mayRun: true)
        #expect(turn.first(of: 4, now: now) == next)
        #expect(turn.room > 20)
        turn.giveMore(1_000)
        #expect(turn.first(of: 4, now: now) == (next + 1) % 4)
        // A member whose capacity is not known on this worker gets one message per turn.
        turn.give(to: next, of: 4, mayRun: false)
        #expect(turn.first(of: 4, now: now) == (next + 1) % 4)
        // After a member has left, the choice is still within the smaller group.
        #expect((0..<3).contains(turn.first(of: 3, now: now)))
    }
}
