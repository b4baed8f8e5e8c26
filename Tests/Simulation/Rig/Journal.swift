import Base
import MQTT

/// A message that was acknowledged, with the steps of sending and of its acknowledgement.
package struct AcknowledgedMessage: Sendable {
    package var payload: String
    package var qos: QoS
    package var step: Int
    package var acknowledgedAt: Int
}

/// What a run's clients have sent, heard and received, and what must hold between these: nothing
/// of the broker's own is looked at.
///
/// Payloads are `publisher topic qos serial`: a lane, in which serials rise by one.
package struct Journal: Sendable {
    /// One PUBLISH as its publisher sent it.
    private struct Sent {
        var topic: String
        var qos: QoS
        var step: Int
        /// The publisher's, from 1.
        var connection: Int
        var code: ReasonCode?
        var acknowledgedAt: Int?
    }

    private var sent: [String: Sent] = [:]
    /// The broker may refuse a publish: then nobody is owed it.
    package var allowsRefusals = false
    /// Queues are short enough to fill up, so the broker may refuse a publish with 0x97.
    package var allowsFullQueues = false
    /// No member of a group leaves, so no message is redelivered to another one.
    package var judgesOrderOfMembers = false
    /// Payloads that their publishers sent again after a reconnect.
    package var repeated: Set<String> = []
    package private(set) var fullQueueCount = 0
    package private(set) var failures: [String] = []
    package private(set) var acknowledgedCount = 0
    /// Deliveries that had to have happened, and were looked for.
    package private(set) var owedCount = 0

    /// The steps in which nodes have died.
    private var deaths: [Int] = []
    /// Those in which they were there again: some lead anew what they had led.
    private var returns: [Int] = []

    /// The steps in which some nodes did not reach others; the last span may still be open.
    private var separations: [Range<Int>] = []

    /// Those in which some range's leader was another one than before.
    private var moves: [Int] = []

    private static let failuresMax = 20

    package init() {}

    package var sentCount: Int { sent.count }

    package mutating func fail(_ text: String) {
        if failures.count < Self.failuresMax { failures.append(text) }
    }

    package mutating func recordSent(
        _ payload: String, topic: String, qos: QoS, step: Int, connection: Int
    ) {
        sent[payload] = Sent(topic: topic, qos: qos, step: step, connection: connection)
    }

    package mutating func recordDeath(_ step: Int) { deaths.append(step) }

    package mutating func recordSeparation(_ step: Int) {
        deaths.append(step)
        if separations.last?.upperBound != .max { separations.append(step ..< .max) }
    }

    package mutating func recordReturn(_ step: Int) { returns.append(step) }

    package mutating func recordHealing(_ step: Int) {
        returns.append(step)
        guard let open = separations.last, open.upperBound == .max else { return }
        separations[separations.count - 1] = open.lowerBound..<step
    }

    package mutating func recordMove(_ step: Int) { moves.append(step) }

    /// Whether a QoS 2 message may come once more to members of an ordered group: the node that was
    /// sending it on died on the way, or no longer leads, and the next one may choose another way.
    /// What was sent to a node that was cut off reaches it when it is back.
    package func mayComeAgain(_ payload: String, at step: Int) -> Bool {
        guard let original = sent[payload] else { return false }
        return (deaths + returns + moves).contains { original.step <= $0 && $0 <= step }
    }

    /// Steps that a message takes only over a slow link.
    private static let slowSteps = 100

    /// Whether a QoS 0 message may have waited for a node that was cut off, or has been on a slow
    /// way while a leader moved: a new leader cannot know what has overtaken it.
    private func mayHaveWaited(_ original: Sent, until step: Int) -> Bool {
        let changes = step - original.step < Self.slowSteps ? returns : returns + moves
        return original.qos == .atMostOnce
            && changes.contains { original.step <= $0 && $0 <= step }
    }

    /// Steps in which a node gives back to a group what a member has not acknowledged, also while a
    /// range finds a new leader.
    private static let returnSteps = 2_500

    /// Whether a node died when the message may still have been held by a group's member alone, or
    /// have been on its way back to the group. A separation may bar that way while it lasts.
    package func mayEndWithNode(_ message: AcknowledgedMessage) -> Bool {
        let start =
            separations.first { $0.contains(message.acknowledgedAt) }?.upperBound
            ?? message.acknowledgedAt
        return deaths.contains { message.step <= $0 && $0 - Self.returnSteps < start }
    }

    package mutating func recordAcknowledged(_ actor: SimulatedActor) {
        for (payload, step) in zip(actor.client.acknowledgedInOrder, actor.acknowledgedAt) {
            sent[payload]?.acknowledgedAt = step
        }
        for (payload, code) in actor.client.acknowledged {
            // A PUBREL that is repeated after its PUBCOMP was lost finds the exchange ended.
            let isEnded = code == .packetIdentifierNotFound
            if code == .quotaExceeded, allowsFullQueues {
                fullQueueCount += 1
                continue
            }
            if code.isFailure, !isEnded, allowsRefusals { continue }
            sent[payload]?.code = code
            acknowledgedCount += 1
            if code.isFailure, !isEnded { fail("\(payload) was refused: \(code)") }
        }
    }

    /// A message that is no client's own has reached everyone who is to have it.
    package mutating func recordAcknowledged(_ payload: String, at step: Int? = nil) {
        sent[payload]?.code = .success
        sent[payload]?.acknowledgedAt = step
        acknowledgedCount += 1
    }

    // MARK: What a client has received

    private struct Lane: Hashable {
        var name: Substring
        /// 0 for a stored session, whose connections are one; else the connection.
        var connection: Int
        /// QoS 0 that waits on one worker may be overtaken by what its publisher sends through
        /// another after a reconnect: its order holds for one connection. 0 for other QoS.
        var publisherConnection: Int
    }

    /// Exactly once for QoS 2, at most once for QoS 0, and the order of each lane.
    package mutating func judgeReceived(_ actor: SimulatedActor) {
        var newest: [Lane: Int] = [:]
        var seen: [Lane: Set<Int>] = [:]
        let mayReorder = !actor.isPlainSubscriber && !judgesOrderOfMembers
        for (message, step) in zip(actor.client.received, actor.receivedAt) {
            guard let space = message.payload.lastIndex(of: " "),
                let original = sent[message.payload],
                let serial = Int(message.payload[message.payload.index(after: space)...])
            else {
                fail("\(actor.client.clientID) received \(message), which was never sent")
                continue
            }
            let lane = Lane(
                name: message.payload[..<space],
                connection: actor.isStored ? 0 : message.connection,
                publisherConnection: original.qos == .atMostOnce ? original.connection : 0)
            let isFirst = seen[lane, default: []].insert(serial).inserted
            let isExcused =
                message.qos == .atLeastOnce
                || message.qos == .exactlyOnce && actor.isOrderedMember
                    && mayComeAgain(message.payload, at: step)
            if !isFirst, !isExcused {
                fail("\(actor.client.clientID) received \(message.payload) twice")
            }
            // A member may get what another one has left behind. What was sent before the
            // subscription may come late, by a repeat of the publisher's.
            let isLater =
                original.step > actor.firstSubscribed[lane.connection] ?? .max
            // A full queue may have refused it, and the publisher's connection ended before it
            // heard so. The queue may take a later message first, and the repeat after that.
            let mayHaveBeenRefused =
                allowsFullQueues && actor.isStored && original.qos == .atLeastOnce
                && repeated.contains(message.payload)
            if isFirst, !mayReorder, isLater, serial < newest[lane, default: -1],
                !mayHaveWaited(original, until: step), !mayHaveBeenRefused
            {
                fail(
                    "\(actor.client.clientID) received \(message.payload) after "
                        + "\(newest[lane, default: -1]): sent at \(original.step), came at \(step)")
            }
            newest[lane] = max(serial, newest[lane, default: -1])
        }
    }

    /// Everything acknowledged that was sent after the SUBACK has arrived.
    package mutating func judgeDelivered(_ actor: SimulatedActor) {
        guard let since = actor.subscribedSince else { return }
        let received = Set(actor.client.received.map(\.payload))
        let topics = Set(sent.values.map(\.topic)).filter { Self.matches(actor.filter, $0) }
        var lost: [(payload: String, one: Sent)] = []
        for (payload, one) in sent
        where one.step > since && one.code != nil && topics.contains(one.topic) {
            owedCount += 1
            if !received.contains(payload) { lost.append((payload, one)) }
        }
        for (payload, one) in lost.sorted(by: { $0.payload < $1.payload }) {
            fail(
                "\(actor.client.clientID) never received \(payload), acknowledged with "
                    + "\(one.code.map { "\($0)" } ?? ""), subscribed at step \(since), "
                    + "sent at \(one.step)")
        }
    }

    /// No connection of a clean session has gone on behind an acknowledged message that it missed.
    /// `judgeDelivered` sees only the last connection of such a session.
    package mutating func judgeGaps(_ actor: SimulatedActor) {
        guard !actor.isStored else { return }
        var serials: [Lane: Set<Int>] = [:]
        for message in actor.client.received where message.qos != .atMostOnce {
            guard let space = message.payload.lastIndex(of: " "),
                let serial = Int(message.payload[message.payload.index(after: space)...])
            else { continue }
            let lane = Lane(
                name: message.payload[..<space], connection: message.connection,
                publisherConnection: 0)
            serials[lane, default: []].insert(serial)
        }
        var missed: [String] = []
        for (lane, received) in serials {
            for serial in (received.min() ?? 0)...(received.max() ?? 0)
            where !received.contains(serial) {
                let payload = "\(lane.name) \(serial)"
                guard let one = sent[payload], one.code != nil,
                    one.step > actor.firstSubscribed[lane.connection] ?? .max
                else { continue }
                missed.append("\(payload) on connection \(lane.connection)")
            }
        }
        for gap in missed.sorted() { fail("\(actor.client.clientID) skipped \(gap)") }
    }

    /// What was acknowledged of the topics of a filter.
    package func acknowledged(_ filter: String) -> [AcknowledgedMessage] {
        sent.filter { $0.value.code != nil && Self.matches(filter, $0.value.topic) }
            .map { payload, sent in
                AcknowledgedMessage(
                    payload: payload, qos: sent.qos, step: sent.step,
                    acknowledgedAt: sent.acknowledgedAt ?? sent.step)
            }
            .sorted { $0.payload < $1.payload }
    }

    /// Enough for the filters of the workload: `+` for a level, `#` at the end.
    static func matches(_ filter: String, _ topic: String) -> Bool {
        let levels = topic.split(separator: "/")
        let wanted = filter.split(separator: "/")
        for (position, level) in wanted.enumerated() {
            if level == "#" { return true }
            guard position < levels.count, level == "+" || level == levels[position] else {
                return false
            }
        }
        return wanted.count == levels.count
    }
}
