import Policy
import Testing

/// Log lines and webhooks show the fields of events, so their names, order and types are fixed.
@Suite("Fields of events")
struct EventFieldTests {
    /// Events whose fields differ from those of their kind's sample.
    private static var variants: [Event] {
        var audit = AuditEvent(method: "a", target: "b", status: 1)
        (audit.key, audit.keySource, audit.keyTenant, audit.role) = ("c", "d", "e", "f")
        (audit.peer, audit.code, audit.detail, audit.isFoldable) = ("g", "h", "i", true)
        let member = ClusterEvent.Member(id: .max, name: "", address: "a")
        return [
            .node(.audit(audit)), .node(.audit(AuditEvent(method: "", target: "", status: 0))),
            .node(.cluster(.down(member, .restarted))), .node(.cluster(.down(member, .absent))),
            .node(.cluster(.quorumLost(ranges: 1, total: 2, unreachable: []))),
            .node(.verification(.damaged(range: "", node: .max))),
            .node(.settingsChanged(settings: [])), .node(.staleServed(topic: "")),
        ]
    }

    private static var events: [Event] { eventSamples.map(\.event) + variants }

    @Test("every event has the recorded kind and fields")
    func recorded() {
        let lines = Self.events.map { event in
            event.fields.reduce(event.kind.name) { $0 + " \($1.name)=\($1.value.json)" }
        }
        let recorded = recordedEventFields.split(separator: "\n").map(String.init)
        #expect(lines.count == recorded.count)
        for (line, expected) in zip(lines, recorded) { #expect(line == expected) }
    }

    @Test("the texts that are read without reflection equal the fields")
    func texts() {
        for event in Self.events {
            var texts: [(name: String, text: String)] = []
            for case (let name, .text(let text)) in event.fields { texts.append((name, text)) }
            #expect(event.topic == texts.first { $0.name == "topic" }?.text, "\(event)")
            #expect(event.firstText == texts.first?.text, "\(event)")
        }
    }
}
