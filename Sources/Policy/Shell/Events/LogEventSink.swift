import Base

/// Writes events as log lines; `LogFolder` bounds their rate. Called from any thread.
package final class LogEventSink: EventSink {
    private let threshold: Guarded<(level: EventLevel, wanted: EventMask)>
    private let write: @Sendable (LogFolder.Line) -> Void
    private let clock: @Sendable () -> Instant
    private let folder = Guarded(LogFolder())

    /// `write` writes one line to the log. `clock` returns the time of the loop's current turn.
    package init(
        atLeast level: EventLevel, clock: @escaping @Sendable () -> Instant,
        write: @escaping @Sendable (LogFolder.Line) -> Void
    ) {
        threshold = Guarded((level, EventMask(atLeast: level)))
        self.clock = clock
        self.write = write
    }

    package var wanted: EventMask { threshold.withLock { $0.wanted } }

    /// The lowest level that is written.
    package var level: EventLevel { threshold.withLock { $0.level } }

    /// Changes the level. A loop builds the records of the new level once it has been woken.
    package func set(_ level: EventLevel) {
        threshold.withLock { $0 = (level, EventMask(atLeast: level)) }
    }

    package func receive(_ records: [EventRecord]) {
        let now = clock()
        let level = level
        for record in records where record.level >= level {
            guard let line = folder.withLock({ $0.receive(record, now: now) }) else { continue }
            write(line)
        }
    }

    /// Writes the summaries of folded events that are due. Call about once per second.
    package func writeDueSummaries() {
        let now = clock()
        for line in folder.withLock({ $0.takeDue(now: now) }) { write(line) }
    }

    /// Writes all pending summaries of folded events. Call before the process exits.
    package func flush() {
        for line in folder.withLock({ $0.takeAll() }) { write(line) }
    }
}
