import AdminEndpoints
import Base
import EventLoops
import FoundationEssentials
import NodeSetup
import Policy

/// The process log. A dedicated thread writes the lines to standard error, so a slow reader never
/// blocks a loop.
///
/// At most `linesMax` lines are queued. Further lines are dropped and counted, and the count is
/// logged before the next line that is written.
final class ProcessLog: Sendable {
    typealias Fields = [(name: String, value: EventValue)]

    static let linesMax = 4_096

    private struct State {
        var level: EventLevel
        var suppressed = 0
    }

    let recent = RecentLog()
    private let state: Guarded<State>
    private let format: Configuration.LogFormat
    private let pool: BlockingPool

    init(_ options: Configuration.Log) {
        state = Guarded(State(level: EventLevel(options.level)))
        format = options.format
        pool = BlockingPool(threadCount: 1, queueLimit: Self.linesMax)
    }

    /// Sets the lowest level that is logged.
    func set(_ level: Configuration.LogLevel) { state.withLock { $0.level = EventLevel(level) } }

    /// Queues a line. May be called from any thread. `fields` repeats the values in `text` for the
    /// JSON format; their names must differ from `time`, `level` and `message`.
    func write(_ level: EventLevel, _ text: String, fields: @autoclosure () -> Fields = []) {
        guard state.withLock({ level >= $0.level }) else { return }
        let now = Date()
        let values = format == .json ? fields() : []
        let isQueued = pool.submit { [self] in
            let milliseconds = UInt64(max(now.timeIntervalSince1970, 0) * 1_000)
            recent.add(level, text, at: WallTime(milliseconds: milliseconds))
            put(render(level, text, values, at: now))
        }
        if !isQueued { state.withLock { $0.suppressed += 1 } }
    }

    /// Waits for up to one second until all queued lines have been written.
    func flush() {
        let done = Latch()
        guard pool.submit({ done.open() }) else { return }
        _ = ThreadPause.wait(for: done, within: .seconds(1))
    }

    private func put(_ line: String) {
        let suppressed = state.withLock { state in
            defer { state.suppressed = 0 }
            return state.suppressed
        }
        let note =
            suppressed == 0
            ? ""
            : render(
                .warning, "\(suppressed) log lines were dropped because standard error is too slow",
                [("droppedLines", .number(suppressed))], at: Date())
        StandardError.write(note + line)
    }

    private func render(_ level: EventLevel, _ text: String, _ fields: Fields, at date: Date)
        -> String
    {
        let time = date.formatted(
            Date.ISO8601FormatStyle(includingFractionalSeconds: true))
        switch format {
        case .text: return "\(time) \(level) \(text)\n"
        case .json:
            var object = JSONObjectWriter()
            object.add("time", time)
            object.add("level", "\(level)")
            object.add("message", text)
            for field in fields { object.add(field.name, json: field.value.json.utf8) }
            return object.text + "\n"
        }
    }
}
