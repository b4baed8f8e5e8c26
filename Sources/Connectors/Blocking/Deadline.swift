import Base
import CLinux
import EventLoops
import Policy
import Sinks

/// Bounds a connector's wait for another system. Waits proceed in slices, so that they also notice
/// a cancellation.
struct Deadline {
    private static let sliceMilliseconds: UInt64 = 100

    static var now: Instant { Instant(nanoseconds: apus_boot_clock()) }
    static var wallTime: WallTime { WallTime(milliseconds: apus_wall_clock() / 1_000_000) }

    private let timeout: Duration
    private let peer: String
    private let cancellation: Cancellation
    private var end: Instant

    init(_ timeout: Duration, for peer: String, _ cancellation: Cancellation) {
        self.timeout = timeout
        self.peer = peer
        self.cancellation = cancellation
        end = Self.now + timeout
    }

    /// A deadline with the same timeout, from now.
    var renewed: Deadline { Deadline(timeout, for: peer, cancellation) }

    /// The milliseconds that the next wait may take.
    func slice() throws(ConnectorFailure) -> Int32 {
        guard !cancellation.isCancelled else { throw ConnectorFailure(.temporary, "stopping") }
        let left = end.nanoseconds(since: Self.now)
        guard left > 0 else {
            throw ConnectorFailure(
                .temporary,
                "timed out: \(peer) did not respond within \(Units.text(duration: timeout))",
                suspect: .size)
        }
        return Int32(min(left / 1_000_000 + 1, Self.sliceMilliseconds))
    }

    /// The time that the next wait may take, if it must also end by `instant`.
    func slice(until instant: Instant) throws(ConnectorFailure) -> Duration {
        let most = Duration.milliseconds(try slice())
        return min(most, instant - Self.now)
    }

    /// Throws only at a cancellation.
    func pause(for span: Duration) throws(ConnectorFailure) {
        let end = Self.now + span
        while Self.now < end { ThreadPause.wait(for: try renewed.slice(until: end)) }
    }

    /// Runs a call that cannot be interrupted on another thread, and abandons it at the deadline.
    /// The call must end by itself.
    func run<Value: Sendable>(_ call: @escaping @Sendable () -> Value) throws(ConnectorFailure)
        -> Value
    {
        _ = try slice()
        return try Handoff.start(call).take(by: self)
    }

    /// Tries each address of a host, and returns the first connection.
    func connect<Connection>(
        to host: String, _ attempt: (IPAddress) throws(ConnectorFailure) -> Connection
    ) throws(ConnectorFailure) -> Connection {
        let addresses = try run { HostLookup.addresses(of: host) }
            .mapError { ConnectorFailure(.temporary, "cannot resolve \(host): \($0)") }.get()
        var failure = ConnectorFailure(.temporary, "\(host) has no address")
        for address in addresses {
            do {
                return try attempt(address)
            } catch {
                // A refused login says more than another address that is unreachable.
                if failure.kind == .temporary { failure = error }
            }
        }
        throw failure
    }
}
