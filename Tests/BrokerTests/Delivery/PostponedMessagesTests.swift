import Base
import Broker
import KV
import TestKit
import Testing

@Suite("Delayed messages for which the authorizer fails")
struct PostponedMessagesTests {
    @Test("all that are not cancelled are published, in order", arguments: Seed.series(20))
    func order(seed: Seed) throws {
        var random = SeededRandom(seed: seed.value)
        var postponed = PostponedMessages()
        var shard = (0..<UInt64(40)).map { (dueAt: $0 * 700, number: $0) }
        var expected = shard.map(\.number)
        var published: [UInt64] = []
        var now = WallTime.zero
        for sequence in 1...UInt64(10_000) where !shard.isEmpty {
            let message = shard.removeFirst()
            let delay = UInt64(random.below(900))
            now = WallTime(milliseconds: max(now.milliseconds, message.dueAt) + delay)
            let source = OutboxSource(identity: 1, origin: 1, sequence: sequence)
            if random.chance(percent: 2) {
                expected.removeAll { $0 == message.number }
                continue
            }
            let isOldest = postponed.isOldest(source, of: 2, fingerprint: message.number, now: now)
            if isOldest, random.chance(percent: 70) {
                postponed.finish(source, of: 2)
                published.append(message.number)
                continue
            }
            let next = postponed.postpone(source, of: 2, fingerprint: message.number, now: now)
            let dueAt = max(try #require(next), now).milliseconds
            let position = shard.firstIndex { $0.dueAt > dueAt } ?? shard.count
            shard.insert((dueAt, message.number), at: position)
        }
        #expect(published == expected)
    }
}
