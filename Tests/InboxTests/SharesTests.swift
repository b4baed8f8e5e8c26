import Base
import Inbox
import KV
import Testing

/// Checks how an insert that was in flight during a split is divided among the resulting ranges.
@Suite("Dividing an insert among ranges")
struct SharesTests {
    private func receiver(_ name: String) -> InsertCommand.Receiver {
        .init(
            clientID: Array(name.utf8), incarnation: 7, options: DeliveryOptions(qos: 1),
            subscriptionIDs: [3])
    }

    private func command(_ names: [String]) -> InsertCommand {
        let source = OutboxSource(identity: 1, origin: 2, sequence: 3)
        return InsertCommand(
            tenant: InboxHarness.tenant,
            messages: [
                .init(
                    record: [1, 2, 3], expirySeconds: 60, source: source,
                    receivers: names.map(receiver))
            ])
    }

    private func shares(_ command: InboxCommand, _ parts: [KeyBounds]) -> [InsertCommand.Share]? {
        command.encoded.withRawSpan { InsertCommand.shares(of: $0, in: parts) }
    }

    @Test("every receiver goes to the range that contains its key")
    func parts() throws {
        let names = (0..<40).map { "client-\($0)" }
        let middle = InboxKeys.bucketStart(0x8000)
        let parts = [KeyBounds(start: [], end: middle), KeyBounds(start: middle, end: nil)]
        let found = try #require(shares(.insert(command(names)), parts))
        #expect(found.map(\.part) == [0, 1])
        #expect(found.flatMap(\.receivers).sorted() == Array(names.indices))
        for share in found {
            let mine = share.receivers.map { names[$0] }
            #expect(share.command == InboxCommand.insert(command(mine)).encoded)
            for name in mine {
                let session = SessionName(tenant: InboxHarness.tenant, clientID: Array(name.utf8))
                #expect(parts[share.part].contains(InboxKeys.routingKey(session)))
            }
            #expect(parts[share.part].contains(share.key))
        }
    }

    @Test("a command that concerns only one range is not divided")
    func whole() {
        let parts = [KeyBounds(start: [], end: nil)]
        #expect(shares(.insert(command(["a", "b"])), parts) == nil)
        let session = SessionName(tenant: InboxHarness.tenant, clientID: [0x61])
        let other = CompleteIntentsCommand(session: session, intents: [])
        #expect(shares(.completeIntents(other), parts) == nil)
    }
}
