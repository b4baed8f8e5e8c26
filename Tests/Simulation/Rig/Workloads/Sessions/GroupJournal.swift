import Base
import MQTT

/// Records what the members of one shared subscription received, and checks MQTT's guarantee that
/// one member receives each message.
///
/// One member (`steady`) is never disconnected on purpose, so the group is never empty. No message
/// that is sent after its SUBACK may be lost.
struct GroupJournal: Sendable {
    /// One delivery of a message to a member.
    private struct Copy {
        var step: Int
        var member: Int
        var connection: Int
        var qos: QoS
    }

    let filter: String
    /// The deliveries of each payload, in order of arrival.
    private var copies: [String: [Copy]] = [:]
    /// For each member and connection, the step in which the connection was seen closed.
    private var ends: [[Int: Int]] = []
    /// For each member, the last step in which it had no CONNACK. Until then, the broker may still
    /// have delivered to an older connection.
    private var unsettled: [Int] = []
    private var noted: [Int] = []
    private var open: [Int] = []
    /// The step of the steady member's SUBACK, while that connection lasts.
    private(set) var since: Int?
    private var steadyConnection = 0
    /// The number of messages that were checked for delivery to a member.
    private(set) var owedCount = 0

    /// The number of distinct messages that members have received.
    var receivedCount: Int { copies.count }

    init(filter: String) { self.filter = filter }

    /// Records the members' state after they have received this step's messages.
    mutating func note(_ members: [SimulatedActor], steady: SimulatedActor, _ step: Int) {
        while noted.count < members.count {
            noted.append(0)
            unsettled.append(0)
            open.append(0)
            ends.append([:])
        }
        for (number, member) in members.enumerated() {
            let current = member.client.link == nil ? 0 : member.client.connectionCount
            for message in member.client.received[noted[number]...] {
                copies[message.payload, default: []].append(
                    Copy(
                        step: step, member: number, connection: message.connection,
                        qos: message.qos))
            }
            noted[number] = member.client.received.count
            if !member.client.isConnected { unsettled[number] = step }
            if open[number] != 0, open[number] != current { ends[number][open[number]] = step }
            open[number] = current
        }
        recordSteady(steady)
    }

    private mutating func recordSteady(_ steady: SimulatedActor) {
        if since != nil, !steady.isStored, steady.client.connectionCount != steadyConnection {
            since = nil
        }
        guard since == nil, let step = steady.subscribedSince else { return }
        since = step
        steadyConnection = steady.client.connectionCount
    }

    // MARK: Checks

    /// Returns a failure for each duplicate that is not allowed.
    /// - QoS 2 is delivered exactly once, except to an ordered group before the upgrade.
    /// - QoS 1 may be delivered again if the connection that received it has closed, if its
    ///   publisher resent it, or if leaders have changed. Only the leader knows which member holds
    ///   a message.
    func repeats(
        precedesUpgrade: (String) -> Bool = { _ in false }, isRepeated: (String) -> Bool,
        mayComeAgain: (String, Int) -> Bool
    ) -> [String] {
        var failures: [String] = []
        for (payload, list) in copies.sorted(by: { $0.key < $1.key }) where list.count > 1 {
            guard let qos = list.map(\.qos).max() else { continue }
            let isExcused: Bool
            switch qos {
            case .atMostOnce: isExcused = false
            case .exactlyOnce:
                isExcused =
                    precedesUpgrade(payload) && filter.hasPrefix("$oshare/")
                    && mayComeAgain(payload, list[list.count - 1].step)
            case .atLeastOnce:
                isExcused =
                    isRepeated(payload) || mayComeAgain(payload, list[list.count - 1].step)
                    || zip(list, list.dropFirst()).allSatisfy { one, next in
                        ends[one.member][one.connection].map { $0 <= next.step } ?? false
                    }
            }
            if !isExcused {
                failures.append(
                    "\(filter): \(payload) came \(list.count) times: "
                        + list.map { "member \($0.member) at \($0.step)" }
                        .joined(separator: ", "))
            }
        }
        return failures
    }

    /// Returns a failure for each acknowledged message that was sent after the steady member's
    /// SUBACK and that no member received.
    ///
    /// A QoS 2 message may be discarded with a member's session [MQTT-4.8.2-5], so it is checked
    /// only if, from the server's view, no session ended later. A message that a transient member
    /// has not acknowledged may be lost with that member's node.
    mutating func losses(
        _ owed: [AcknowledgedMessage], isStored: [Bool],
        mayEndWithNode: (AcknowledgedMessage) -> Bool
    ) -> [String] {
        guard let since else { return [] }
        let lastEnd = zip(unsettled, isStored).filter { !$0.1 }.map(\.0).max() ?? 0
        var failures: [String] = []
        for message in owed where message.step > since {
            if message.qos == .exactlyOnce, message.step <= lastEnd { continue }
            if mayEndWithNode(message) { continue }
            owedCount += 1
            if copies[message.payload] == nil {
                failures.append(
                    "\(filter): no member received \(message.payload), sent at \(message.step)")
            }
        }
        return failures
    }
}
