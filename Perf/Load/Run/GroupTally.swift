/// The results of one group of a scenario, or their sum.
package struct GroupTally: Sendable {
    /// The raw value is the name in a threshold.
    package enum Count: String, CaseIterable, Sendable {
        case sent, unacknowledged, received, lost, excused, duplicates, violations
        case disconnects, refusedLogins, refusedFilters, lostSessions, absent
    }

    package var latency = LatencyHistogram(.two)
    package var acknowledgement = LatencyHistogram(.two)
    /// It changes with every message, and so is not in `counts`.
    var received = 0
    /// Whether a client has waited for a message of a stream, and whether any has received one.
    var hasWaited = false
    var hasDeliveries = false
    private var counts: [Count: Int] = [:]

    package init() {}

    package subscript(count: Count) -> Int {
        get { count == .received ? received : counts[count] ?? 0 }
        set { if count == .received { received = newValue } else { counts[count] = newValue } }
    }

    mutating func add(_ other: GroupTally) {
        hasWaited = hasWaited || other.hasWaited
        hasDeliveries = hasDeliveries || other.hasDeliveries
        latency.add(other.latency)
        acknowledgement.add(other.acknowledgement)
        for count in Count.allCases { self[count] += other[count] }
    }
}
