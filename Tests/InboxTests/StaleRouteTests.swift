import Base
import Inbox
import MQTT
import Testing

@Suite("Messages from a node without a route lease")
struct StaleRouteTests {
    private func record(topic: String) -> [UInt8] {
        let (name, empty) = (Array(topic.utf8), [UInt8]())
        let fields = MessageRecordFields(
            qos: .atMostOnce, retain: false, expirySeconds: nil,
            publishedAt: WallTime(milliseconds: 0), publisherHash: 0)
        var writer = ByteWriter(capacity: 64)
        MessageRecordEncoding(
            fields, tenantSize: 0, clientIDSize: 0, topicSize: name.count, propertiesSize: 0,
            payloadSize: 0
        ).write(
            into: &writer, tenant: empty.span.bytes, clientID: empty.span.bytes,
            topic: name.span.bytes, properties: empty.span.bytes, payload: empty.span.bytes)
        return writer.array
    }

    @Test(
        "a session gets such a message only while it has a matching subscription",
        arguments: ["a/+", "+/b", "a/b", "a/b/#", "$oshare/g/a/#"], [0, 100])
    func checked(filter: String, others: Int) throws {
        let host = InboxHarness()
        var anna = TestClient("anna")
        try anna.connect(host)
        anna.credit(host)
        let filters = [filter] + (0..<others).map { $0 % 2 == 0 ? "b/a/\($0)" : "$oshare/\($0)/+" }
        let subscribe = SubscribeCommand(
            session: anna.session, ownerEpoch: anna.epoch,
            subscriptions: filters.map { .init(filter: Array($0.utf8), options: 0) })
        host.apply(.subscribe(subscribe))
        var terms = InsertTerms(
            limits: QueueLimits(messagesMax: 9, bytesMax: 0, policy: .dropNewest))
        terms.hasStaleRoutes = true
        let messages = ["a/b", "b/a", "$x/b"].map {
            InsertCommand.Message(
                record: record(topic: $0), terms: terms, receivers: [anna.receiver(qos: 0)])
        }
        host.apply(.insert(InsertCommand(tenant: InboxHarness.tenant, messages: messages)))
        #expect(host.takePushes().map(\.record) == [record(topic: "a/b")])
    }
}
