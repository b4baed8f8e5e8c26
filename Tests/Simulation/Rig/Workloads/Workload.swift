import Base

/// Clients that use one feature, in a tenant of their own, and the checks of what they see.
///
/// `prepare`, `perform` and `finish` are scripts, and may wait. The other members must not.
protocol Workload: AnyObject {
    /// Creates what the workload needs. No fault has begun.
    func prepare()
    /// Lets the clients receive and send, and checks safety.
    func act(_ random: inout SeededRandom, _ journal: inout Journal)
    /// Carries out one of the scenario's actions.
    func perform(_ action: Fault)
    /// Whether all clients are connected, and none of their requests is open.
    var isSettled: Bool { get }
    /// Examines the healed cluster.
    func finish()
    /// Checks the whole history. It is repeated, with a copy of the journal, until it passes or
    /// the time is over.
    func verify(_ journal: inout Journal)
}

extension Workload {
    func prepare() {}
    func perform(_ action: Fault) {}
    func finish() {}
    func verify(_ journal: inout Journal) {}
}
