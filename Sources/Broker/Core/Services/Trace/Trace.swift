import Base
import NodeAPI

/// One trace on one worker, with its unread records.
///
/// Owned by the worker's `Tracer`. Bounded by its rate and `DiagnosticLimits.traceBufferBytes`.
final class Trace {
    let name: TraceName
    let options: TraceOptions
    /// When the trace stops recording.
    let end: Instant
    /// Never later than `end`, so that reading cannot keep a finished trace. Only running traces
    /// count towards `DiagnosticLimits.tracesMax`.
    private(set) var lastRead: Instant
    private var unread = TraceBatch()
    private var unreadBytes = 0
    private var rate = RateWindow()
    private var messages = WatchedMessages()

    init(_ name: TraceName, _ options: TraceOptions, now: Instant) {
        self.name = name
        self.options = options
        end = now + .seconds(Int(options.seconds))
        lastRead = now
    }

    /// Adds the record that `build` returns, or counts it as skipped and returns false.
    @discardableResult
    func add(at milliseconds: UInt64, _ build: () -> TraceRecord) -> Bool {
        guard unreadBytes < DiagnosticLimits.traceBufferBytes,
            rate.take(Int(options.rate), at: milliseconds)
        else {
            unread.skipped += 1
            return false
        }
        var record = build()
        if !options.hasPayloads { record.payload = nil }
        unreadBytes += record.byteCount
        unread.records.append(record)
        return true
    }

    func watch(_ message: borrowing Message, at milliseconds: UInt64) {
        let (topic, publisher) = (message.topicName, message.publisher)
        guard options.selects(topic: topic), options.selects(clientID: publisher) else { return }
        if !messages.add(message, hasPayloads: options.hasPayloads, at: milliseconds) {
            unread.skipped += 1
        }
    }

    func take(now: Instant) -> TraceBatch {
        var batch = unread
        batch.records += messages.take(hasPayloads: options.hasPayloads)
        batch.isFinished = now >= end
        (unread, unreadBytes, lastRead) = (TraceBatch(), 0, min(now, end))
        return batch
    }
}
