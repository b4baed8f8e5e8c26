/// What a broker may never do. The numbers are those of the documentation.
package enum Invariant: Int, CaseIterable, Sendable {
    case cause, storedDelivery, exactlyOnce, order, retained, subscribed, oneConnection, will
    case tenants, sessionExpiry, sharedOnce, revoked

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
        }
    }
}

/// A proof that an invariant was broken.
package struct Violation: Equatable, Sendable {
    package let invariant: Invariant
    package let summary: String
    /// Numbers of the events that prove it, from 0, in order: no more than needed.
    package let events: [Int]
}

/// What a check has found, and how much it has looked at.
package struct Report: Equatable, Sendable {
    /// Kept of each invariant; the others are only counted.
    package static let violationsMax = 100

    /// By invariant: how often there was something to check.
    package private(set) var checked = [Int](repeating: 0, count: Invariant.allCases.count)
    /// By invariant: how often it was broken.
    package private(set) var broken = [Int](repeating: 0, count: Invariant.allCases.count)
    /// In the order in which the proofs were complete.
    package private(set) var violations: [Violation] = []
    /// Without a last event `settled` nothing can be called lost at the end.
    package internal(set) var isSettled = false

    mutating func check(_ invariant: Invariant) { checked[invariant.rawValue] += 1 }

    mutating func add(_ invariant: Invariant, _ summary: String, _ events: [Int]) {
        broken[invariant.rawValue] += 1
        guard broken[invariant.rawValue] <= Self.violationsMax else { return }
        let story = Set(events.filter { $0 >= 0 && $0 != .max }).sorted()
        violations.append(Violation(invariant: invariant, summary: summary, events: story))
    }
}
