import Base
import NIOCore

/// The first of several outcomes, for one task that waits. Any thread may set it.
final class FirstValue<Value: Sendable>: Sendable {
    private struct State {
        var value: Value?
        var waiting: CheckedContinuation<Value, Never>?
    }

    private let state = Guarded(State())

    var isSet: Bool { state.withLock { $0.value != nil } }

    /// Returns false if there is a value already.
    @discardableResult
    func set(_ value: Value) -> Bool {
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
    func wait(until deadline: NIODeadline, on loop: any EventLoop, fallback: Value) async -> Value {
        guard !isSet else { return await wait() }
        let timer = loop.scheduleTask(deadline: deadline) { _ = self.set(fallback) }
        // Cancelling searches all timers of the loop, and in vain for one that has fired.
        defer { if NIODeadline.now() < deadline { timer.cancel() } }
        return await wait()
    }
}
