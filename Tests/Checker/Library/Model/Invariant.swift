/// The invariants that a broker must never violate. The raw values are the numbers used in the
/// documentation.
package enum Invariant: Int, CaseIterable, Sendable {
    case cause, storedDelivery, exactlyOnce, order, retained, subscribed, oneConnection, will
    case tenants, sessionExpiry, sharedOnce, revoked, unchanged, identifiers, faultless

    package var name: String { "I\(rawValue)" }

    package var title: String {
        switch self {
        case .cause: "every delivery has a cause"
        case .storedDelivery: "an acknowledged message reaches every persistent session"
        case .exactlyOnce: "QoS 2 arrives once"
        case .order: "a publisher's messages to a topic keep their order"
        case .retained: "the retained message is the last one written"
        case .subscribed: "a message published after SUBACK is delivered"
        case .oneConnection: "a client id has one live connection"
        case .will: "a will is published once if its connection fails, and only then"
        case .tenants: "no message leaves its tenant"
        case .sessionExpiry: "a session lasts for its expiry interval"
        case .sharedOnce: "one member of a shared group gets a message"
        case .revoked: "no delivery follows a revoked permission"
        case .unchanged: "payload and properties arrive unchanged"
        case .identifiers: "a message carries the identifiers of its subscriptions"
        case .faultless: "without faults, nothing is refused, closed, lost or repeated"
        }
    }
}

/// A violation of an invariant, with its proof.
package struct Violation: Equatable, Sendable {
    package let invariant: Invariant
    package let summary: String
    /// The indices, from 0 and in order, of the events that prove the violation. It has no
    /// unnecessary events.
    package let events: [Int]
}

/// The violations that a check found, and the number of checks that it made.
package struct Report: Equatable, Sendable {
    /// The maximum number of violations that are kept per invariant. Further ones are only counted.
    package static let violationsMax = 100

    /// The number of checks of each invariant.
    package private(set) var checked = [Int](repeating: 0, count: Invariant.allCases.count)
    /// The number of violations of each invariant.
    package private(set) var broken = [Int](repeating: 0, count: Invariant.allCases.count)
    /// The violations, in the order in which they were proven.
    package private(set) var violations: [Violation] = []
    /// Whether the history ends with `settled`. If not, messages that are missing at the end do not
    /// count as lost.
    package internal(set) var isSettled = false

    mutating func check(_ invariant: Invariant) { checked[invariant.rawValue] += 1 }

    mutating func add(_ invariant: Invariant, _ summary: String, _ events: [Int]) {
        broken[invariant.rawValue] += 1
        guard broken[invariant.rawValue] <= Self.violationsMax else { return }
        let proofEvents = Set(events.filter { $0 >= 0 && $0 != .max }).sorted()
        violations.append(Violation(invariant: invariant, summary: summary, events: proofEvents))
    }
}
