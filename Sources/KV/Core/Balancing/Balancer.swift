import Base

/// The state of one loop's balancer. `RangeHost+Balancing` carries its control flow.
///
/// Stored inline in a `RangeHost`. Bounded by `BalancerLimits`.
///
/// Invariants:
/// - Without `options`, nothing is ever due.
/// - At most one split or transfer is pending.
struct Balancer {
    private(set) var options: BalancerOptions?
    /// Returns the total length of the loop's turns, in nanoseconds.
    private var measureBusyTime: () -> UInt64 = { 0 }
    /// Returns the key that a sampled query is about, if there is one.
    private(set) var keyOfQuery: (StoreKind, RawSpan) -> [UInt8]? = { _, _ in nil }
    var schedule = BalancerSchedule()
    var exchange = LoadExchange()
    var cluster = ClusterLoad()
    private(set) var utilization = UtilizationMeter()
    /// The decision whose outcome has not arrived, and the number of its ticket.
    private var pending: BalancerDecision?
    private var lastTicket: UInt64 = 0
    private var registryVersion: UInt64 = 0
    private var registryChangedAt = Instant.zero
    /// Until when each range that an operator has transferred to this node stays here.
    private var holds: [RangeID: Instant] = [:]

    mutating func start(
        _ options: BalancerOptions, measureBusyTime: @escaping () -> UInt64,
        keyOfQuery: @escaping (StoreKind, RawSpan) -> [UInt8]?
    ) {
        self.keyOfQuery = keyOfQuery
        self.options = options
        self.measureBusyTime = measureBusyTime
    }

    mutating func endInterval(_ nodeRegistry: NodeRegistry, interval: Duration, at now: Instant) {
        utilization.update(busyNanoseconds: measureBusyTime(), at: now)
        if nodeRegistry.version != registryVersion {
            registryVersion = nodeRegistry.version
            registryChangedAt = now
        }
        if !holds.isEmpty { holds = holds.filter { $0.value > now } }
        cluster.prune(
            by: nodeRegistry, life: interval * BalancerLimits.reportLifeIntervals, at: now)
    }

    /// How long the node registry has been unchanged.
    func registryAge(at now: Instant) -> Duration { now - registryChangedAt }

    // MARK: The pending change

    var isChanging: Bool { pending != nil }

    mutating func begin(_ decision: BalancerDecision) -> RangeChangeTicket {
        invariant(pending == nil, "the balancer has started two changes at once")
        pending = decision
        lastTicket += 1
        return RangeChangeTicket(.balancer, lastTicket)
    }

    mutating func finish(_ ticket: RangeChangeTicket) -> BalancerDecision? {
        ticket.number == lastTicket ? pending.take() : nil
    }

    // MARK: Operators' transfers

    mutating func hold(_ range: RangeID, at now: Instant) {
        guard holds.count < BalancerLimits.holdsMax || holds[range] != nil else { return }
        holds[range] = now + BalancerLimits.operatorHold
    }

    func isHeld(_ range: RangeID) -> Bool { holds[range] != nil }
}
