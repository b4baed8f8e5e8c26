import Base
import EventLoops
import Glibc
import Sinks

/// Passes one value from any thread to a connector's thread, which may stop waiting for it.
final class Handoff<Value: Sendable>: Sendable {
    private let value = Guarded<Value?>(nil)
    private let reading: Int32
    private let writing: Int32

    init() throws(ConnectorFailure) {
        var ends: [Int32] = [-1, -1]
        guard
            socketpair(AF_UNIX, Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0, &ends) == 0
        else { throw ConnectorFailure(.temporary, "this node has no file descriptors left") }
        (reading, writing) = (ends[0], ends[1])
    }

    deinit {
        close(reading)
        close(writing)
    }

    /// Runs a call that cannot be interrupted on a thread of its own.
    static func start(_ call: @escaping @Sendable () -> Value) throws(ConnectorFailure) -> Handoff {
        let result = try Handoff()
        guard DetachedThread.start(name: "connector-call", { result.put(call()) }) else {
            throw ConnectorFailure(.temporary, "cannot start a thread")
        }
        return result
    }

    func put(_ result: Value) {
        value.withLock { $0 = result }
        shutdown(writing, Int32(SHUT_WR))
    }

    func take(by deadline: Deadline) throws(ConnectorFailure) -> Value {
        while true {
            if let result = take(waiting: 0) { return result }
            if let result = take(waiting: try deadline.slice()) { return result }
        }
    }

    /// Nil if the value has not arrived within that many milliseconds.
    func take(waiting milliseconds: Int32) -> Value? {
        var request = pollfd(fd: reading, events: Int16(POLLIN), revents: 0)
        if milliseconds > 0 { poll(&request, 1, milliseconds) }
        return value.withLock { $0 }
    }
}
