import Base
import Policy

/// The last lines of the process log. Shared by all threads, and bounded by `MonitorLimits`.
///
/// ```
///   journal entry:  text: the line | numbers: the level, the number of the line
/// ```
package final class RecentLog: Sendable {
    let lines = NodeJournal(countMax: MonitorLimits.logLinesMax)
    let warnings = NodeJournal(countMax: MonitorLimits.logLinesMax)
    private let count = AtomicCells(count: 1)

    package init() {}

    package func add(_ level: EventLevel, _ text: String, at time: WallTime) {
        let entry = JournalEntry(
            time: time.milliseconds,
            texts: [String(shortening: text.utf8, to: MonitorLimits.logLineBytes)],
            numbers: [UInt64(level.rawValue), count.add(0, 1)])
        (level >= .warning ? warnings : lines).append(entry)
    }
}
