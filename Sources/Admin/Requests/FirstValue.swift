import Base
import NodeServices

/// The first of several outcomes, for one task that waits. Any thread may set it.
package final class FirstValue<Value: Sendable>: Sendable {
    private struct State {
        var value: Value?
        var waiting: CheckedContinuation<Value, Never>?
    }

    private let state = Guarded(State())

    package init() {}

    var isSet: Bool { state.withLock { $0.value != nil } }

    /// Returns false if there is a value already.
    @discardableResult
    package func set(_ value: Value) -> Bool {
        let (isFirst, waiting) = state.withLock { state in
            let isFirst = state.value == nil
            if isFirst { state.value = value }
            return (isFirst, state.waiting.take())
        }
        waiting?.resume(returning: value)
        return isFirst
    }

    func wait() async -> Value {
        await withCheckedContinuation { continuation in
            let value = state.withLock { state in
                if state.value == nil { state.waiting = continuation }
                return state.value
            }
            if let value { continuation.resume(returning: value) }
        }
    }

    /// The value is `fallback` if no other is set by the deadline.
    package func wait(until deadline: Instant, fallback: Value) async -> Value {
        guard !isSet else { return await wait() }
        let timer = TimerThread.handlers.run(at: deadline) { self.set(fallback) }
        defer { TimerThread.handlers.cancel(timer) }
        return await wait()
    }
}
