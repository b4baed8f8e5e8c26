import Base
import Inbox
import KV
import Testing

/// Checks memory sizes. Costs are checked in Perf.
@Suite("Sizes of an inbox range")
struct MeasureTests {
    @Test("an offline session with one subscription takes at most 300 bytes of memory")
    func sessionBytes() throws {
        let host = InboxHarness()
        let count = 4000
        for number in 0..<count {
            var client = TestClient("device-00000\(number)", token: UInt64(number))
            try client.connect(host)
            host.apply(
                .subscribe(
                    SubscribeCommand(
                        session: client.session, ownerEpoch: client.epoch,
                        subscriptions: [
                            .init(filter: Array("plant/7/device/\(number)/#".utf8), options: 1)
                        ])))
            host.apply(
                .completeIntents(
                    CompleteIntentsCommand(
                        session: client.session, intents: [.init(number: 1, filter: [])])))
            client.disconnect(host)
        }
        let metrics = host.machine.metrics
        #expect(metrics.sessions == count && metrics.owners == 0)
        #expect(metrics.queues == 0 && metrics.extras == 0, "an idle session needs neither")
        // Every range has 256 KiB of bucket heads, regardless of its contents.
        let each = (metrics.sessionBytes - 256 * 1024) / count
        #expect(each <= 300, "\(each) bytes a session")
    }

    @Test("a will needs no allocation of its own, and leaves the subscriptions intact")
    func will() throws {
        // The larger number of filters needs pages.
        for filterCount in [1, 200] {
            let host = InboxHarness()
            let will = StoredWill(delaySeconds: 0, record: Array("gone".utf8))
            var client = TestClient("pump")
            try client.connect(host, will: will)
            #expect(host.machine.metrics.extras == 0)
            let filters = (0..<filterCount).map { Array("plant/7/device/\($0)/command".utf8) }
            let command = SubscribeCommand(
                session: client.session, ownerEpoch: client.epoch,
                subscriptions: filters.map { .init(filter: $0, options: 1) })
            host.apply(.subscribe(command))
            func subscriptions() -> [Substring] {
                let lines = host.machine.describe(client.session)?.split(separator: "\n") ?? []
                return Array(lines.dropFirst().prefix { !$0.hasPrefix("next ") })
            }
            let before = subscriptions()
            #expect(before.count == filterCount)
            client.disconnect(host, .discardWill)
            #expect(subscriptions() == before)
            try client.connect(host, will: will)
            #expect(subscriptions() == before)
        }
    }
}
