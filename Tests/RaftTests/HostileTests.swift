import Base
import Raft
import TestKit
import Testing

/// No external message crashes a replica, whatever its content and timing.
struct HostileTests {
    @Test("no message can crash a replica", arguments: Seed.series(30))
    func anyMessage(seed: Seed) {
        var random = seed.random()
        let group = PaperGroup(3, random.chance(percent: 50) ? "checkquorum=true prevote=true" : "")
        var refused = 0
        for _ in 0..<3000 {
            let number = 1 + random.below(3)
            switch random.below(10) {
            case 0: group[number].campaign()
            case 1: group[number].tick()
            case 2: _ = group[number].propose([UInt8](repeating: 7, count: random.below(9)))
            case 3, 4: group.play("process-ready 1 2 3", "deliver-msgs 1 2 3")
            default:
                let message = Self.message(to: number, group[number], &random)
                if group[number].receive(message) == .refused { refused += 1 }
            }
        }
        #expect(refused > 100, "\(seed)")
    }

    /// Builds a message whose numbers are either close to the replica's own or extreme values.
    private static func message(
        to number: Int, _ node: borrowing RaftNode, _ random: inout SeededRandom
    ) -> RaftMessage {
        func near(_ value: UInt64) -> UInt64 {
            switch random.below(12) {
            case 0: .max - UInt64(random.below(3))
            case 1: 1 << 62
            case 2: 0
            default: max(value &+ UInt64(random.below(4)), 1) - 1
            }
        }
        let kinds = RaftMessageKind.allCases
        var message = RaftMessage(
            kinds[random.below(kinds.count)], to: ReplicaID(UInt64(number)),
            from: ReplicaID(UInt64(random.below(5))), term: near(node.term),
            index: near(node.lastEntry.index), logTerm: near(node.lastEntry.term))
        message.commit = near(node.committedIndex)
        message.hint = near(node.committedIndex)
        message.isRejected = random.chance(percent: 30)
        message.isTransfer = random.chance(percent: 30)
        for position in 0..<random.below(3) {
            let index =
                random.chance(percent: 90) ? message.index &+ 1 &+ UInt64(position) : near(3)
            message.entries.append(
                RaftEntry(
                    term: near(message.logTerm), index: index,
                    kind: random.chance(percent: 90) ? .command : .configurationChange,
                    payload: [UInt8](repeating: 1, count: random.below(6))))
        }
        if random.chance(percent: 20) {
            let ids = (0..<4).map { _ in ReplicaID(UInt64(random.below(5))) }
            message.snapshot = RaftSnapshot(
                last: EntryID(term: near(node.term), index: near(node.lastEntry.index)),
                configuration: GroupConfiguration(
                    voters: Array(ids[..<3]), learners: Array(ids[3...])))
        }
        return message
    }
}
