import Base
import Inbox

/// Applies a `RestoredExpiry` to the messages of queues and streams.
///
/// An entry may precede its shared body, so all bodies must pass once before the entries do. Its
/// memory grows with the shared bodies that expire.
struct InboxAging {
    /// Positions in the values of rows. `InboxMachine.beginEntry` draws that of an entry.
    private static let bodyRecordOffset = 1
    private static let streamRecordOffset = 9
    private static let entryDeadlineOffset = 2

    private let expiry: RestoredExpiry
    private var bodyDeadlines: [InboxRowReader.SharedBody: WallTime] = [:]

    init(_ expiry: RestoredExpiry) { self.expiry = expiry }

    /// Returns the new deadline if the row is a message that expires.
    mutating func age(_ row: InboxRowReader.Row, _ value: inout [UInt8]) -> WallTime? {
        switch row {
        case .body(let body):
            bodyDeadlines[body] = expiry.age(recordAt: Self.bodyRecordOffset, in: &value)
            return nil
        case .streamMessage: return expiry.age(recordAt: Self.streamRecordOffset, in: &value)
        case .message(let body, let offset): return age(entry: &value, body, contentAt: offset)
        case .obsolete, .meta, .subscription, .member, .taken, .mark, .intent, .delayedMessage,
            .other:
            return nil
        }
    }

    private func age(
        entry: inout [UInt8], _ body: InboxRowReader.SharedBody?, contentAt offset: Int
    )
        -> WallTime?
    {
        // An entry without a deadline, such as a dead letter, outlasts its message's expiry.
        let stored = entry[Self.entryDeadlineOffset...].prefix(MemoryLayout<UInt64>.size)
        guard stored.contains(where: { $0 != 0 }) else { return nil }
        let deadline =
            if let body { bodyDeadlines[body] } else { expiry.age(recordAt: offset, in: &entry) }
        guard let deadline else { return nil }
        RestoredExpiry.limit(deadlineAt: Self.entryDeadlineOffset, in: &entry, to: deadline)
        return deadline
    }
}
