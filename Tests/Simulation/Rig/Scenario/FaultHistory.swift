/// What has been done to the nodes of a run, for the checkers. Times are simulated milliseconds.
struct FaultHistory {
    /// A request that a fault has swallowed fails after its timeout of ten seconds.
    private static let aftermath = 12_000

    /// The faults of nodes that have begun and not ended.
    private(set) var active: [Fault] = []
    private(set) var count = 0
    /// Each runs from a fault until the aftermath of the recovery. The last may still be open.
    private var disturbances: [Range<Int>] = []
    /// The nodes that have restarted because the cluster had declared them dead.
    var fenced: [Int] = []
    var rebooted: Set<Int> = []
    /// The time for which no node was running, with the starts in between that were cut off before
    /// any node served. Those have stored no time.
    private(set) var downtime = 0
    /// The time for which nodes have been starting after a downtime. Nil once one of them serves.
    private var startTime: Int?
    var lost: Set<Int> = []
    /// Set by `ServiceChecker` while the cluster must serve despite an outage.
    var mustServe = false
    /// When the faults or actions of each kind that have begun will have ended, or `Int.max`.
    private var ends: [(kind: Fault.Kind, tenant: WorkloadKind?, time: Int)] = []

    /// Whether the cluster has not been whole since a fault began.
    var isRecovering: Bool { disturbances.last?.upperBound == .max }

    var hasHealed: Bool { count > 0 && active.isEmpty }

    /// Whether a fault of nodes may have interrupted the service at some time from `time` on.
    func isDisturbed(since time: Int) -> Bool { time < disturbances.last?.upperBound ?? .min }

    /// The end of the first stretch of this length, from `time` on, that no fault has disturbed.
    func endOfCalm(_ length: Int, from time: Int) -> Int {
        var start = time
        for span in disturbances where span.overlaps(start...start + length) {
            guard span.upperBound < .max else { return .max }
            start = span.upperBound
        }
        return start + length
    }

    /// When the last fault or action of this kind ended, `Int.max` while one lasts, or nil if none
    /// has begun.
    func end(of kind: Fault.Kind, in tenant: WorkloadKind? = nil) -> Int? {
        ends.filter { $0.kind == kind && $0.tenant == tenant }.map(\.time).max()
    }

    mutating func recordTime(_ span: Int, isAnyRunning: Bool, isAnyServing: () -> Bool) {
        if !isAnyRunning {
            downtime += (startTime ?? 0) + span
            startTime = 0
        } else if let earlier = startTime {
            startTime = isAnyServing() ? nil : earlier + span
        }
    }

    mutating func recordStart(of fault: Fault) { ends.append((fault.kind, fault.tenant, .max)) }

    mutating func recordEnd(of fault: Fault, now: Int) {
        if let index = ends.firstIndex(where: { $0 == (fault.kind, fault.tenant, .max) }) {
            ends[index].time = now
        }
    }

    mutating func begin(_ fault: Fault, now: Int) {
        active.append(fault)
        count += 1
        if !isRecovering { disturbances.append(now ..< .max) }
    }

    mutating func end(_ fault: Fault) {
        if let index = active.firstIndex(of: fault) { active.remove(at: index) }
    }

    mutating func recordRecovery(now: Int) {
        guard let open = disturbances.popLast() else { return }
        disturbances.append(open.lowerBound..<now + Self.aftermath)
    }
}
