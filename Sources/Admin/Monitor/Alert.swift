import Base
import Policy

/// A condition that needs an operator. Where Prometheus has a rule for it, the name is the same.
///
/// ```
///   journal entry:  time: since | texts: name, summary, action, tenant | number: 1 if critical
/// ```
struct Alert {
    let name, summary, action: String
    var tenant = ""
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
    }

    var critical: Alert {
        var alert = self
        alert.isCritical = true
        return alert
    }

    var entry: JournalEntry {
        JournalEntry(
            time: since, texts: [name, summary, action, tenant], numbers: [isCritical ? 1 : 0])
    }
}
