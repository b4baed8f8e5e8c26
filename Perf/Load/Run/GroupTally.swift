/// The results of one group of a scenario, in one stage or in the whole run, or their sum.
///
/// A histogram takes memory only once it has a value, so copy `empty` instead of making new ones.
package struct GroupTally: Sendable, Codable {
    /// The raw value is the name in a threshold.
    package enum Count: String, CaseIterable, Sendable, Codable, CodingKeyRepresentable {
        case sent, acknowledged, refused, unacknowledged
        case received, lost, dropped, excused, duplicates, violations
        case connects, failedConnects, disconnects, resumedHandshakes, pingResponses
        case refusedLogins, refusedFilters, lostSessions, absent

        static let byStage = allCases.filter(\.isByStage)

        /// Whether each stage has this count. The others are known only at the end of the run.
        package var isByStage: Bool {
            switch self {
            case .sent, .acknowledged, .refused, .received, .connects, .failedConnects,
                .disconnects, .resumedHandshakes, .pingResponses, .refusedLogins, .refusedFilters,
                .lostSessions:
                true
            case .unacknowledged, .lost, .dropped, .excused, .duplicates, .violations, .absent:
                false
            }
        }

        /// The counts whose sum is 100 % of this one; empty if it has no percentage.
        package var whole: [Count] {
            switch self {
            case .acknowledged, .refused, .unacknowledged: [.sent]
            case .received, .lost, .dropped, .excused, .duplicates, .violations:
                [.received, .lost, .dropped, .excused]
            case .connects, .failedConnects, .refusedLogins: [.connects, .failedConnects]
            case .disconnects, .resumedHandshakes, .lostSessions: [.connects]
            case .sent, .pingResponses, .refusedFilters, .absent: []
            }
        }
    }

    /// The raw value is the name in a threshold.
    package enum Time: String, CaseIterable, Sendable, Codable {
        case latency, ack, connack
    }

    package static let empty = GroupTally()

    package var latency = LatencyHistogram(.two)
    package var acknowledgement = LatencyHistogram(.two)
    package var connack = LatencyHistogram(.two)
    /// How late the generator noticed that a publish was due. The broker has no part in that.
    package var lateness = LatencyHistogram(.two)
    /// They change with every message, and so are not in `counts`.
    var sent = 0
    var acknowledged = 0
    var received = 0
    /// Whether a client has waited for a message of a stream, and whether any has received one.
    var hasWaited = false
    var hasDeliveries = false
    private var counts: [Count: Int] = [:]

    package init() {}

    package subscript(count: Count) -> Int {
        get {
            if count == .sent { return sent }
            if count == .acknowledged { return acknowledged }
            return count == .received ? received : counts[count] ?? 0
        }
        set {
            if count == .sent {
                sent = newValue
            } else if count == .acknowledged {
                acknowledged = newValue
            } else if count == .received {
                received = newValue
            } else {
                counts[count] = newValue == 0 ? nil : newValue
            }
        }
    }

    subscript(time: Time) -> LatencyHistogram {
        switch time {
        case .latency: latency
        case .ack: acknowledgement
        case .connack: connack
        }
    }

    var isEmpty: Bool {
        sent + acknowledged + received == 0 && counts.isEmpty && lateness.count == 0
            && Time.allCases.allSatisfy { self[$0].count == 0 }
    }

    mutating func add(_ other: GroupTally) {
        addCounts(other)
        addTimes(other)
    }

    mutating func addCounts(_ other: GroupTally) {
        hasWaited = hasWaited || other.hasWaited
        hasDeliveries = hasDeliveries || other.hasDeliveries
        for count in Count.allCases { self[count] += other[count] }
    }

    mutating func addTimes(_ other: GroupTally) {
        latency.add(other.latency)
        acknowledgement.add(other.acknowledgement)
        connack.add(other.connack)
        lateness.add(other.lateness)
    }

    /// Adds what the group's clients have published as one of their kinds of message.
    mutating func addPublishes(of kind: GroupTally) {
        for count in [Count.sent, .acknowledged, .refused, .unacknowledged] {
            self[count] += kind[count]
        }
        acknowledgement.add(kind.acknowledgement)
        lateness.add(kind.lateness)
    }
}
