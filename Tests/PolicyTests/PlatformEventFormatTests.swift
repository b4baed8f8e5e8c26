import Base
import Policy
import Testing

/// Applications parse these bytes, and webhooks sign them. They are those of release 0.4.0.
@Suite("The bytes of platform events")
struct PlatformEventFormatTests {
    private func encoded(_ event: PlatformEvent) -> [UInt8] {
        EncodedPlatformEvent(event, id: "f3-1", node: NodeID(UInt64.max)).json
    }

    private func expect(
        _ detail: PlatformEvent.Detail, client: String = "c", _ type: String, _ members: String,
        sourceLocation: SourceLocation = #_sourceLocation
    ) {
        let subject = EventSubject(user: "", clientID: client, peer: "")
        let event = PlatformEvent(
            milliseconds: 7, tenant: .standard, subject: subject, detail: detail)
        let expected =
            #"{"id":"f3-1","type":"\#(type)","time":7,"node":"18446744073709551615","#
            + #""tenant":"default","clientID":"\#(client)","user":""\#(members)}"#
        #expect(encoded(event) == Array(expected.utf8), sourceLocation: sourceLocation)
    }

    @Test("an event with every optional member has its released bytes")
    func connected() throws {
        var subject = EventSubject(
            user: "zoë\u{2028}\u{7F}😀", clientID: "a\"b\\\n", peer: "[::1]:5000")
        subject.listener = "tls"
        let values = PlatformEvent.Connection(
            protocolVersion: 5, keepAlive: 60, cleanStart: true, sessionPresent: false)
        var event = PlatformEvent(
            milliseconds: 1_700_000_000_123, tenant: try #require(TenantName("acme")),
            subject: subject, detail: .connected(values))
        event.connection = UInt64.max
        let parts = [
            #"{"id":"f3-1","type":"connected","time":1700000000123,"node":"18446744073709551615","#,
            #""tenant":"acme","clientID":"a\"b\\\u000a","user":"zoë\u2028\u007f😀","#,
            #""address":"[::1]:5000","listener":"tls","connection":18446744073709551615,"#,
            #""protocolVersion":5,"keepAlive":60,"cleanStart":true,"sessionPresent":false}"#,
        ]
        #expect(encoded(event) == Array(parts.joined().utf8))
    }

    @Test("the events of connections and sessions have their released bytes")
    func sessions() {
        expect(.disconnected(reason: "IDLE", detail: nil), "disconnected", #","reason":"IDLE""#)
        expect(
            .disconnected(reason: "KICKED", detail: "by \"x\""), "disconnected",
            #","reason":"KICKED","detail":"by \"x\"""#)
        expect(.sessionExpired, "sessionExpired", "")
        expect(.subscribed([]), "subscribed", #","filters":[]"#)
        expect(
            .subscribed([.init("a/+", qos: 0), .init("b\t", qos: 2)]), "subscribed",
            #","filters":[{"filter":"a/+","qos":0},{"filter":"b\u0009","qos":2}]"#)
        expect(
            .unsubscribed([.init("a/+", qos: nil)]), "unsubscribed",
            #","filters":[{"filter":"a/+"}]"#)
    }

    @Test("the events of dropped messages have their released bytes")
    func drops() {
        var drop = DroppedMessages(
            .session(.storedDropped(reason: .overflow)), reason: .overflow, count: 3,
            isClientMessage: true)
        let common = #","reason":"overflow","count":3"#
        expect(.messageDropped(drop), client: "", "messageDropped", common)
        expect(.messageDropped(drop), "messageDropped", common + #","role":"subscriber""#)
        (drop.isOfSubscriber, drop.topic) = (false, "t/1")
        expect(
            .messageDropped(drop), "messageDropped", common + #","role":"publisher","topic":"t/1""#)
    }
}
