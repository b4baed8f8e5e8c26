import Base
import EventLoops

/// The `ServiceRuntime` of a real process.
package struct SystemRuntime: ServiceRuntime {
    package init() {}

    package var now: Instant { EventLoop.clock }
    package var wallTime: WallTime { Clocks.wall }

    package func randomNumber() -> UInt64 { SecureRandom.uint64() }

    package func start(name: String, _ body: @escaping @Sendable () -> Void) -> Bool {
        DetachedThread.start(name: name, body)
    }

    package func wait(for span: Duration) { ThreadPause.wait(for: span) }

    package func makeWakeup() -> any Wakeup { SystemWakeup() }

    package func reaches(_ host: String, port: UInt16, within span: Duration) -> Bool {
        HostLookup.accepts(host, port: port, within: span)
    }
}
