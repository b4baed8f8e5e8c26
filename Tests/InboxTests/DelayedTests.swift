import Base
import Inbox
import KV
import Testing

@Suite("Delayed messages")
final class DelayedTests {
    private var host = InboxHarness()
    private let shard = DelayedShards.name(
        DelayedShards.shard(of: DelayedShards.hash(of: [1])), of: InboxHarness.tenant)

    private func delay(_ number: Int, seconds: Int, source: OutboxSource? = nil) {
        var command = DelayCommand(
            tenant: InboxHarness.tenant, topic: [1], dueAt: .zero,
            delayMilliseconds: UInt64(seconds * 1_000),
            envelope: Array(String(number).utf8))
        command.source = source
        #expect(InboxResult.status(of: host.apply(.delay(command))) == .ok)
    }

    /// Completes every fan-out that becomes due.
    private func published(after seconds: UInt64) -> [Int] {
        var numbers: [Int] = []
        host.pass(seconds: seconds)
        while case let ready = host.takeOutbox(), !ready.isEmpty {
            #expect(!ready.contains { $0.isWill })
            numbers += ready.compactMap { Int(String(decoding: $0.record, as: UTF8.self)) }
            let item = OutboxDoneCommand.Item(
                clientID: shard.clientID, sequences: ready.map(\.source.sequence))
            host.apply(.outboxDone(OutboxDoneCommand(tenant: shard.tenant, items: [item])))
            host.pass(seconds: 0)
        }
        return numbers
    }

    @Test("they leave by time and then in order, also after a restart and a split")
    func order() throws {
        for number in 0..<900 { delay(number, seconds: 30 - 10 * (number % 3)) }
        #expect(published(after: 10) == [])
        #expect(published(after: 1) == Array(stride(from: 2, to: 900, by: 3)))
        host = host.rebuilt()
        host.lead()
        #expect(published(after: 10) == Array(stride(from: 1, to: 900, by: 3)))
        host = try host.split(before: shard)
        #expect(published(after: 10) == Array(stride(from: 0, to: 900, by: 3)))
        #expect(host.machine.holdings.isEmpty)
    }

    @Test("a date follows the wall time, and a delay the range time")
    func dates() throws {
        let (day, start) = (Int64(86_400_000), WallTime(milliseconds: host.now))
        for number in 0..<600 {
            let command = DelayCommand(
                tenant: InboxHarness.tenant, topic: [1],
                date: start.shifted(byMilliseconds: day + (number < 300 ? 30_000 : 10_000)),
                envelope: Array(String(number).utf8))
            host.apply(.delay(command))
        }
        delay(600, seconds: 20)
        delay(601, seconds: 1)
        host.machine.setDateOffset(0)
        #expect(published(after: 2) == [601])
        host = host.rebuilt()
        host.lead()
        host = try host.split(before: shard)
        // Nobody has confirmed the date yet.
        #expect(published(after: 10) == [])
        host.machine.setDateOffset(day)
        #expect(published(after: 0) == Array(300..<600))
        #expect(published(after: 20) == [600] + Array(0..<300))
        #expect(host.machine.holdings.isEmpty)
    }

    @Test("a repeat from an outbox is stored once")
    func repeated() {
        for _ in 0..<2 {
            delay(1, seconds: 1, source: OutboxSource(identity: 1, origin: 1, sequence: 1))
        }
        #expect(published(after: 2) == [1])
    }

    @Test("a cancelled message is not published, and no row remains")
    func cancel() throws {
        for number in 0..<3 { delay(number, seconds: 1) }
        let query = DelayedQuery(
            shard, from: DelayedID(dueAt: 0, number: 0), limit: 2, topicHash: nil)
        let page = try #require(
            host.responses[host.ask(.delayed(query))].flatMap(DelayedPage.decode))
        #expect(page.total == 3 && page.next != nil)
        host.apply(.cancelDelayed(shard, page.items.map(\.id)))
        #expect(published(after: 2) == [2])
        #expect(host.store.isEmpty)
    }
}
