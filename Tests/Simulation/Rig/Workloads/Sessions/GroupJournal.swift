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
    /// For each member and connection, the step in which it was first seen closed or fenced.
    private var ends: [[Int: Int]] = []
    /// For each member, the last step in which it had no CONNACK. Until then, the broker may still
    /// have delivered to an older connection.
    private var unsettled: [Int] = []
    private var noted: [Int] = []
    private var open: [Int] = []
    /// The step of the steady member's SUBACK, while that connection lasts.
    private(set) var since: Int?
    private var steadyConnection = 0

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
            if open[number] != 0, open[number] != current || member.isFenced,
                ends[number][open[number]] == nil
            {
                ends[number][open[number]] = step
            }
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

    /// Checks that each duplicate is allowed.
    /// - QoS 2 is delivered exactly once, except to an ordered group before the upgrade. A restore
    ///   forgets unfinished exchanges, and so adds one copy of what publishers then send again.
    /// - QoS 1 may be delivered again if the connection that received it has closed or its node has
    ///   been fenced, if its publisher resent it, or if leaders have changed. Only the leader knows
    ///   which member holds a message.
    func checkRepeats(_ journal: inout Journal) {
        for (payload, list) in copies.sorted(by: { $0.key < $1.key }) where list.count > 1 {
            guard let qos = list.map(\.qos).max() else { continue }
            let mayComeAgain = journal.mayComeAgain(payload, at: list[list.count - 1].step)
            let isExcused: Bool
            switch qos {
            case .atMostOnce: isExcused = false
            case .exactlyOnce:
                isExcused = list.count == 2 && journal.isRepeatedAfterRestore(payload)
            case .atLeastOnce:
                isExcused =
                    journal.repeated.contains(payload) || mayComeAgain
                    || zip(list, list.dropFirst()).allSatisfy { one, next in
                        ends[one.member][one.connection].map { $0 <= next.step } ?? false
                    }
            }
            if !isExcused {
                journal.fail(
                    "\(filter): \(payload) came \(list.count) times: "
                        + list.map { "member \($0.member) at \($0.step)" }
                        .joined(separator: ", "))
            }
        }
    }

    /// Checks that some member received each acknowledged message that was sent after the steady
    /// member's SUBACK.
    ///
    /// A QoS 2 message may be discarded with a member's session [MQTT-4.8.2-5], so it is owed only
    /// if, from the server's view, no session ended later. But each session takes at most its
    /// window with it. A message that a transient member has not acknowledged may be lost with that
    /// member's node.
    func checkLosses(
        _ messages: [SentMessage], _ members: [SimulatedActor], _ journal: inout Journal
    ) {
        let lastEnd = zip(unsettled, members).filter { !$0.1.isStored }.map(\.0).max() ?? 0
        var discarded: [SentMessage] = []
        for message in messages {
            let hasArrived = copies[message.payload] != nil
            let isExcused =
                message.step <= since ?? .max || journal.mayEndWithNode(message)
                || members.contains { $0.mayHaveHeld(message.step) }
            let mayBeInWindow = message.qos == .exactlyOnce && message.step <= lastEnd
            if mayBeInWindow, !isExcused, !hasArrived { discarded.append(message) }
            journal.expectDelivery(
                hasArrived, isExcused: isExcused || mayBeInWindow,
                "\(filter): no member received \(message.payload), sent at \(message.step)")
        }
        if !journal.allowsDataLoss { checkWindows(discarded, members, &journal) }
    }

    /// Checks that the connections that ended after each lost message had room for it and for all
    /// later ones.
    private func checkWindows(
        _ lost: [SentMessage], _ members: [SimulatedActor], _ journal: inout Journal
    ) {
        for (later, message) in lost.sorted(by: { $0.step > $1.step }).enumerated() {
            var room = 0
            for (number, member) in members.enumerated() where !member.isStored {
                // The server may notice the last earlier end only after the message.
                let count = ends[number].values.count { $0 >= message.step } + 1
                room += count * Int(member.receiveMaximum)
            }
            guard later >= room else { continue }
            return journal.fail(
                "\(filter): \(later + 1) QoS 2 messages since \(message.payload) are lost, "
                    + "but the windows of the ended sessions hold \(room)")
        }
    }
}
