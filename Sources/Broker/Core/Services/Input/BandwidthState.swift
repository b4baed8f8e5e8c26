import Base
import Policy

/// The bandwidth usage of a connection. Part of `SessionColdState`, and used only if the tenant
/// limits bandwidth. A connection has at most one input timer and one output timer.
struct BandwidthState {
    /// What happens to a connection whose input is paused for bandwidth.
    enum InputVerdict {
        case resume
        case wait
        /// The tenant's limit has kept the connection paused for too long.
        case disconnect
    }

    private var input = TokenBucket()
    private var output = TokenBucket()
    /// When input was paused because the tenant's inbound bandwidth was exhausted; `distantFuture`
    /// if it is not paused for that reason.
    private var exhaustedSince = Instant.distantFuture
    private var hasInputTimer = false
    private var hasOutputTimer = false

    /// Whether no bandwidth limit has been applied to the connection yet.
    var isUntouched: Bool {
        input.isUntouched && output.isUntouched && !hasInputTimer && !hasOutputTimer
            && exhaustedSince == .distantFuture
    }

    // MARK: Inbound

    /// Meters `count` bytes. Returns true if the input must pause until the input timer fires.
    mutating func meterInput(
        _ count: Int, _ session: SessionHandle, _ tenants: borrowing TenantRegistry,
        _ timers: inout TimerWheel, now: Instant
    ) -> Bool {
        let (own, shared) = inputDelays(after: count, session.pointee.tenant, tenants, now: now)
        guard max(own, shared) > .zero else { return false }
        exhaustedSince = shared > .zero ? now : .distantFuture
        armInput(max(own, shared), session, &timers, now: now)
        return true
    }

    mutating func reviewInput(
        _ session: SessionHandle, _ tenants: borrowing TenantRegistry, _ timers: inout TimerWheel,
        now: Instant
    ) -> InputVerdict {
        let (own, shared) = inputDelays(after: 0, session.pointee.tenant, tenants, now: now)
        if shared == .zero { exhaustedSince = .distantFuture }
        if max(own, shared) == .zero { return .resume }
        if exhaustedSince <= now, now - exhaustedSince >= WorkerLimits.inputHeldMax {
            return .disconnect
        }
        armInput(max(own, shared), session, &timers, now: now)
        return .wait
    }

    mutating func inputTimerFired() { hasInputTimer = false }

    /// Meters `count` bytes. Returns how long input must pause for the connection's limit and for
    /// the tenant's limit.
    private mutating func inputDelays(
        after count: Int, _ slot: TenantSlot, _ tenants: borrowing TenantRegistry, now: Instant
    ) -> (own: Duration, shared: Duration) {
        let tenant = tenants[slot]
        let rate = TokenRate(perSecond: tenant.pointee.settings.inboundBytesPerSecond)
        input.force(count, rate, now: now)
        let shared = tenant.pointee.account.force(
            .totalInboundBytesPerSecond, count,
            limit: tenant.pointee.settings.totalInboundBytesPerSecond, now: now)
        let own = input.delay(for: 1, rate, now: now)
        let refused = tenants.isThrottled(.totalInboundBytesPerSecond, count, slot)
        return (own, refused ? max(shared, WorkerLimits.throttledFor) : shared)
    }

    private mutating func armInput(
        _ delay: Duration, _ session: SessionHandle, _ timers: inout TimerWheel, now: Instant
    ) {
        guard !hasInputTimer else { return }
        hasInputTimer = true
        let pause = min(max(delay, WorkerLimits.inputHeldMin), WorkerLimits.inputHeldMax)
        _ = timers.schedule(at: now + pause, token: session.token, kind: TimerKind.input.rawValue)
    }

    // MARK: Outbound

    /// Meters `count` bytes against `limit`, in bytes per second.
    mutating func meterOutput(_ count: Int, limit: Int, now: Instant) {
        output.force(count, TokenRate(perSecond: limit), now: now)
    }

    /// Returns true if the output must pause until the output timer fires.
    mutating func holdsOutput(
        _ session: SessionHandle, limit: Int, _ timers: inout TimerWheel, now: Instant
    ) -> Bool {
        let delay = output.delay(for: 1, TokenRate(perSecond: limit), now: now)
        guard delay > .zero else { return false }
        guard !hasOutputTimer else { return true }
        hasOutputTimer = true
        _ = timers.schedule(at: now + delay, token: session.token, kind: TimerKind.output.rawValue)
        return true
    }

    mutating func outputTimerFired() { hasOutputTimer = false }
}
