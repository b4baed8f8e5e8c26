import Base
import Policy

/// Records every event that a node reports, so that tests can inspect them.
final class EventRecorder: EventSink {
    let wanted = EventMask(atLeast: .debug)
    private let records = Guarded<[EventRecord]>([])

    func receive(_ records: [EventRecord]) { self.records.withLock { $0 += records } }

    var all: [EventRecord] { records.withLock { $0 } }

    func count(_ kind: EventKind) -> Int { all.count { $0.event.kind == kind } }

    /// Returns the kinds of the events that report a message dropped for `reason`.
    func drops(for reason: DropReason) -> [EventKind] {
        all.filter { record in
            record.event.fields.contains { $0.name == "reason" && $0.value == .text(reason.name) }
        }.map(\.event.kind).sorted { $0.rawValue < $1.rawValue }
    }
}
