import Base
import Inbox
import Testing

@Suite("A session with many filters")
struct ManyFiltersTests {
    @Test("random changes leave the subscriptions of a model, in order, and no intent")
    func model() throws {
        let host = InboxHarness()
        var anna = TestClient("anna")
        try anna.connect(host)
        var random = SeededRandom(seed: 5)
        var model: [[UInt8]: UInt8] = [:]
        let all = (0..<300).map {
            Array("site/\($0)/".utf8) + repeatElement(0x61, count: $0 % 97 == 0 ? 2_000 : $0 % 20)
        }
        for round in 0..<18 {
            // One round removes everything, so that the session starts again with few filters.
            let filters = round == 11 ? all : (0..<60).map { _ in all[Int(random.next() % 300)] }
            let options: UInt8? = round % 3 == 2 ? nil : UInt8(round % 3)
            let command = change(filters, to: options, anna)
            let items = try #require(SubscriptionResult.decode(host.apply(command))).items
            for (filter, item) in zip(filters, items) {
                #expect((item.outcome == .changed) == ((model[filter] == nil) != (options == nil)))
                model[filter] = options
            }
            let open = zip(filters, items).filter { $1.intent != 0 }
            let again = SubscriptionResult.decode(host.apply(change(open.map(\.0), to: 2, anna)))
            #expect(again?.items.allSatisfy { $0.outcome == .busy } == true)
            let completed = open.reversed().map {
                CompleteIntentsCommand.Completed(number: $1.intent, filter: $0)
            }
            host.apply(.completeIntents(.init(session: anna.session, intents: completed)))
            #expect(host.show(anna)?.openIntents == 0)
            let sorted = model.sorted { $0.key.lexicographicallyPrecedes($1.key) }
                .map { StoredSubscription(filter: $0.key, options: $0.value) }
            let ticket = host.ask(.subscriptions(anna.session, skip: UInt32(round * 3)))
            let listed = host.responses[ticket].flatMap { SubscriptionsResponse.decode($0) }
            #expect(listed?.subscriptions == Array(sorted.dropFirst(round * 3)))
        }
        #expect(
            host.rebuilt().machine.describe(anna.session) == host.machine.describe(anna.session))
    }

    /// Subscribes with `options`, or unsubscribes if that is nil.
    private func change(_ filters: [[UInt8]], to options: UInt8?, _ client: TestClient)
        -> InboxCommand
    {
        guard let options else {
            return .unsubscribe(
                .init(session: client.session, ownerEpoch: client.epoch, filters: filters))
        }
        return .subscribe(
            SubscribeCommand(
                session: client.session, ownerEpoch: client.epoch,
                subscriptions: filters.map { .init(filter: $0, options: options) }))
    }
}
