import Base
import Broker
import EventLoops

/// Measures the node's memory for `LargeMessagePace`, and returns freed memory to the kernel while
/// it is short. The allocator would keep that for ten seconds. Owned by one loop.
struct LargeMessageMeter {
    private static let measurementInterval = Duration.milliseconds(2)
    private static let trimInterval = Duration.milliseconds(100)

    private var used = 0
    private var nextMeasurement = Instant.zero
    private var nextTrim = Instant.zero
    private var booking: LargeMessagePace.Booking?

    /// `nodes` is the number of nodes that serve clients.
    mutating func takeTurn(size: Int, nodes: Int, _ options: borrowing NodeOptions, now: Instant)
        -> Bool
    {
        let (limits, load) = (options.limits.current, options.load)
        guard limits.memory > 0 else { return true }
        if now >= nextMeasurement {
            nextMeasurement = now + Self.measurementInterval
            used = (ProcessMemory.resident ?? 0) + load.kernelBytes
        }
        let verdict = load.largeMessages.takeTurn(
            size: size, nodes: nodes, used: used, pressure: load.pressure,
            workers: options.loops.workers, limits,
            booking: &booking, now: now)
        if verdict != .unpaced, now >= nextTrim {
            nextTrim = now + Self.trimInterval
            ProcessMemory.trim()
        }
        return verdict != .mustWait
    }
}
