import APIModel
import Base
import Policy

/// A condition that needs an operator. Where Prometheus has a rule for it, the name is the same.
///
/// ```
///   journal entry:  time: since | texts: name, summary, action, tenant, and then the consumer's
///                   kind and name if it has one | number: 1 if critical
/// ```
struct Alert {
    let name, summary, action: String
    var tenant = ""
    /// The group, sink or source that the alert is about, or the stream of a reader.
    private var consumer: (kind: String, name: String)?
    var isCritical = false
    /// Milliseconds since 1970, or 0 if it is not known.
    var since: UInt64 = 0

    init(_ name: String, _ summary: String, _ action: String, tenant: String = "") {
        (self.name, self.summary, self.action) = ("Apus" + name, summary, action)
        self.tenant = tenant
    }

    init(_ entry: JournalEntry) {
        (name, summary, action) = (entry[text: 0], entry[text: 1], entry[text: 2])
        (tenant, isCritical, since) = (entry[text: 3], entry[number: 0] == 1, entry.time)
        consumer = entry[text: 4].nonEmpty.map { ($0, entry[text: 5]) }
    }

    func about(_ kind: String, _ name: String) -> Alert {
        var alert = self
        alert.consumer = (kind, name)
        return alert
    }

    func body(of origin: NodeOrigin?) -> AlertBody {
        var body = AlertBody(
            name: name, severity: isCritical ? "critical" : "warning", summary: summary,
            action: action)
        body.tenant = tenant.nonEmpty
        body.since = since.nonZero
        body.consumer = consumer.map { AlertBody.Subject(kind: $0.kind, name: $0.name.nonEmpty) }
        body.origin = origin.map(Inline.init)
        return body
    }

    var critical: Alert {
        var alert = self
        alert.isCritical = true
        return alert
    }

    var entry: JournalEntry {
        let link = consumer.map { [$0.kind, $0.name] } ?? []
        return JournalEntry(
            time: since, texts: [name, summary, action, tenant] + link,
            numbers: [isCritical ? 1 : 0])
    }
}
