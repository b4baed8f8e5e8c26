import Base
import Policy

/// Limits the claims and attaches that each tenant has in flight, holds the CONNECTs that wait for
/// room, and tells the listeners when to stop adding more.
///
/// ```
///   listen backlog --acceptPause--> waiting, by tenant --window--> claim, attach -> CONNACK
/// ```
/// A connection in the listen backlog costs nothing. One that is accepted and times out costs as
/// much as one that is served, and its events delay those of the links to other nodes.
///
/// Owned by one worker. At most `WorkerLimits.connectionsMax` wait, closed ones included.
struct ConnectQueue {
    /// Longer than the response time of a range that is merely busy. Otherwise the window would
    /// let more work through just when the ranges fall behind.
    private static var blockedMax: Duration { .seconds(4) }
    /// A burst that is served within this time pauses no listener.
    private static var burstTime: Duration { .milliseconds(250) }
    private static var pausePerWaiter: Duration { .microseconds(200) }
    private static var pauseMax: Duration { .milliseconds(200) }

    private var windows = TenantWindows<SessionRef>(
        limit: WorkerLimits.connectingMax, blockedMax: blockedMax)
    /// Since when there have been waiters without interruption.
    private var waitingSince = Instant.zero

    var hasWaiters: Bool { windows.hasWaiters }
    var isFull: Bool { windows.waiterCount >= WorkerLimits.connectionsMax }

    /// Whether a CONNECT may go on without waiting.
    func isOpen(_ tenant: TenantSlot) -> Bool { windows.isOpen(tenant) }

    mutating func charge(_ tenant: TenantSlot) -> WindowCharge { windows.charge(1, to: tenant) }
    mutating func release(_ charge: inout WindowCharge) { windows.release(&charge) }

    mutating func wait(_ session: SessionHandle, now: Instant) {
        if !hasWaiters { waitingSince = now }
        windows.wait(session.ref, of: session.pointee.tenant, now: now)
    }

    mutating func next(now: Instant) -> SessionRef? { windows.next(now: now) }

    @inline(__always)
    func nextDeadline(now: Instant) -> Instant { windows.nextDeadline(now: now) }

    /// How long a listener should pause after it has accepted a connection.
    func acceptPause(now: Instant) -> Duration {
        guard windows.waiterCount >= WorkerLimits.connectingMax,
            now >= waitingSince + Self.burstTime
        else { return .zero }
        return min(Self.pausePerWaiter * windows.waiterCount, Self.pauseMax)
    }

    func findLeftovers(_ findings: inout Findings) {
        windows.findLeftovers(of: "CONNECT", &findings)
    }
}
