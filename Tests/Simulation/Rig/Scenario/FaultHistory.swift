/// What has been done to the nodes of a run, for the checkers. Times are simulated milliseconds.
struct FaultHistory {
    /// A request that a fault has swallowed fails after its timeout of ten seconds.
    private static let aftermath = 12_000

    /// The faults of nodes that have begun and not ended.
    private(set) var active: [Fault] = []
    private(set) var count = 0
    /// Whether the cluster has not been whole since a fault began.
    private(set) var isRecovering = false
    private var recoveredAt: Int?
    /// The nodes that have restarted because the cluster had declared them dead.
    var fenced: [Int] = []
    var rebooted: Set<Int> = []
    /// The time for which no node was running.
    var downtime = 0
    var lost: Set<Int> = []
    /// Set by `ServiceChecker` while the cluster must serve despite an outage.
    var mustServe = false

    var hasHealed: Bool { count > 0 && active.isEmpty }

    /// Whether a fault of nodes may have interrupted the service at some time from `time` on.
    func isDisturbed(since time: Int) -> Bool {
        isRecovering || recoveredAt.map { time < $0 + Self.aftermath } == true
    }

    mutating func begin(_ fault: Fault) {
        active.append(fault)
        count += 1
        isRecovering = true
    }

    mutating func end(_ fault: Fault) {
        if let index = active.firstIndex(of: fault) { active.remove(at: index) }
    }

    mutating func recordRecovery(now: Int) {
        isRecovering = false
        recoveredAt = now
    }
}
