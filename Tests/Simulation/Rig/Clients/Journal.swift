import Base
import MQTT

/// A message, with the steps in which it was sent and acknowledged.
struct SentMessage: Sendable {
    var payload: String
    var qos: QoS
    var step: Int
    /// `Int.max` if it has had no answer.
    var acknowledgedAt: Int
    var attemptCount: Int
}

/// Records the publishes, acknowledgements and deliveries of a run's clients, and checks the
/// delivery guarantees. It reads no broker state.
///
/// A payload is `publisher topic qos serial`. The first three fields identify a sequence
/// (`OrderingKey`), in which serials increase by one.
struct Journal: Sendable {
    /// One PUBLISH as its publisher sent it.
    private struct Sent {
        var topic: String
        var qos: QoS
        var step: Int
        /// Counts the publishes of all clients.
        var number: Int
        /// The number of the publisher's connection, starting at 1.
        var connection: Int
        var code: ReasonCode?
        var acknowledgedAt: Int?
        /// The `number` of the first publish after its last repetition, or 0 without one.
        var resentBefore = 0
        /// The same for the last repetition of an attempt that full disks may have refused.
        var renewedBefore = 0
        var attemptCount = 1
        var isResentAfterRestore = false
        var expirySeconds: UInt32?
    }

    private var sent: [String: Sent] = [:]
    /// The operator has accepted that acknowledged data may be lost.
    var allowsDataLoss = false
    /// A backup is restored at some time.
    var hasRestore = false
    /// Messages that a rule may have denied. If its drop is not stored before a crash, such a
    /// message comes after later ones once the rule is lifted.
    var denied: Set<String> = []
    /// Queues are short enough to fill up, so the broker may refuse a publish with 0x97.
    var allowsFullQueues = false
    /// No member of a group leaves, so no message is redelivered to another one.
    var checksOrderOfMembers = false
    /// Payloads that their publishers sent again after a reconnect.
    var repeated: Set<String> = []
    private(set) var failures: [String] = []
    private(set) var acknowledgedCount = 0
    private(set) var deliveries = OwedShares.Count()

    /// The steps in which nodes crashed or were partitioned.
    private var deaths: [Int] = []
    /// The steps in which nodes came back. Some of them then lead their former ranges again.
    private var returns: [Int] = []

    /// The spans of steps during which the network was partitioned. The last span may still be
    /// open.
    private var separations: [Range<Int>] = []

    /// The steps in which the leader of some range changed.
    private var moves: [Int] = []

    private static let failuresMax = 20

    init() {}

    var sentCount: Int { sent.count }

    /// Reports what an accepted loss of data would explain.
    mutating func fail(_ text: String) {
        if !allowsDataLoss { failRegardless(text) }
    }

    mutating func failRegardless(_ text: String) {
        if failures.count < Self.failuresMax { failures.append(text) }
    }

    /// Counts one delivery of an acknowledged message, and fails if it is missing without excuse.
    /// The excuse must not depend on whether the message has arrived.
    mutating func expectDelivery(
        _ hasArrived: Bool, isExcused: Bool = false, _ failure: @autoclosure () -> String
    ) {
        deliveries.all += 1
        guard !isExcused, !allowsDataLoss else { return }
        deliveries.owed += 1
        if !hasArrived { failRegardless(failure()) }
    }

    mutating func recordSent(
        _ payload: String, topic: String, qos: QoS, step: Int, connection: Int,
        expirySeconds: UInt32? = nil
    ) {
        sent[payload] = Sent(
            topic: topic, qos: qos, step: step, number: sent.count, connection: connection,
            expirySeconds: expirySeconds)
    }

    mutating func recordResent(_ payload: String, mayHaveMissedRefusal: Bool, followsRestore: Bool)
    {
        sent[payload]?.attemptCount += 1
        sent[payload]?.isResentAfterRestore = followsRestore
        let next = sent.count
        sent[payload]?.resentBefore = next
        if mayHaveMissedRefusal { sent[payload]?.renewedBefore = next }
    }

    /// A refused message takes its place in the order when it is sent again. Returns whether that
    /// may have been after the publish with this number.
    func mayBeRenewed(_ payload: String, after number: Int) -> Bool {
        number < sent[payload]?.renewedBefore ?? 0
    }

    /// Names the publisher and the QoS of a message, and gives its place among their messages.
    func position(of payload: String) -> (sequence: String, number: Int)? {
        sent[payload].map { ("\(payload.prefix { $0 != " " }) \($0.qos.rawValue)", $0.number) }
    }

    /// A restore forgets the unfinished QoS 2 exchanges of publishers.
    func isRepeatedAfterRestore(_ payload: String) -> Bool {
        sent[payload]?.isResentAfterRestore == true
    }

    mutating func recordDeath(_ step: Int) { deaths.append(step) }

    mutating func recordSeparation(_ step: Int) {
        deaths.append(step)
        if separations.last?.upperBound != .max { separations.append(step ..< .max) }
    }

    mutating func recordReturn(_ step: Int) { returns.append(step) }

    mutating func recordHealing(_ step: Int) {
        returns.append(step)
        guard let open = separations.last, open.upperBound == .max else { return }
        separations[separations.count - 1] = open.lowerBound..<step
    }

    mutating func recordMove(_ step: Int) { moves.append(step) }

    /// Whether a QoS 2 message may be delivered again to members of an ordered group. That is
    /// allowed if the node that was forwarding it crashed or lost leadership, because the next
    /// leader may choose another member. A message that was sent to a partitioned node also arrives
    /// when that node is back.
    func mayComeAgain(_ payload: String, at step: Int) -> Bool {
        guard let original = sent[payload] else { return false }
        return (deaths + returns + moves).contains { original.step <= $0 && $0 <= step }
    }

    /// The number of steps within which a node returns a member's unacknowledged messages to the
    /// group, including the time for a leader election.
    private static let returnSteps = 2_500

    /// Whether a node crashed while only a group member may have held the message, or while the
    /// message was being returned to the group. A partition can block the return for as long as it
    /// lasts.
    func mayEndWithNode(_ message: SentMessage) -> Bool {
        let start =
            separations.first { $0.contains(message.acknowledgedAt) }?.upperBound
            ?? message.acknowledgedAt
        return deaths.contains { message.step <= $0 && $0 - Self.returnSteps < start }
    }

    mutating func recordAcknowledged(_ actor: SimulatedActor) {
        for (payload, step) in zip(actor.client.acknowledgedInOrder, actor.acknowledgedAt) {
            sent[payload]?.acknowledgedAt = step
        }
        for (payload, code) in actor.client.acknowledged {
            // `ReasonChecker` judges the refusal.
            if code.isFailure { continue }
            sent[payload]?.code = code
            acknowledgedCount += 1
        }
    }

    /// Records the acknowledgement of a message that no client sent with PUBLISH. All subscribers
    /// must then receive it.
    mutating func recordAcknowledged(_ payload: String, at step: Int? = nil) {
        sent[payload]?.code = .success
        sent[payload]?.acknowledgedAt = step
        acknowledgedCount += 1
    }

    // MARK: Delivery checks

    private struct OrderingKey: Hashable {
        var name: Substring
        /// The subscriber's connection number, or 0 for a persistent session, whose connections
        /// count as one.
        var connection: Int
        /// The publisher's connection number for QoS 0, and 0 otherwise. QoS 0 is ordered only
        /// within one connection: a message that waits on one worker may be overtaken by messages
        /// that its publisher sends through another worker after a reconnect.
        var publisherConnection: Int
    }

    /// Checks that QoS 2 and QoS 0 messages are not duplicated, and that the messages of each
    /// publisher and QoS arrive in order.
    mutating func checkReceived(_ actor: SimulatedActor) {
        var order = ArrivalOrder()
        var seen: [OrderingKey: Set<Int>] = [:]
        let mayReorder = !actor.isPlainSubscriber && !checksOrderOfMembers
        for (message, step) in zip(actor.client.received, actor.receivedAt) {
            guard let space = message.payload.lastIndex(of: " "),
                let original = sent[message.payload],
                let serial = Int(message.payload[message.payload.index(after: space)...])
            else {
                failRegardless("\(actor.client.clientID) received \(message), which was never sent")
                continue
            }
            let orderingKey = OrderingKey(
                name: message.payload[..<space],
                connection: actor.isStored ? 0 : message.connection,
                publisherConnection: original.qos == .atMostOnce ? original.connection : 0)
            let isFirst = seen[orderingKey, default: []].insert(serial).inserted
            let isExcused = message.qos == .atLeastOnce
            if !isFirst, !isExcused, !isRepeatedAfterRestore(message.payload) {
                fail("\(actor.client.clientID) received \(message.payload) twice")
            }
            // A group member may receive messages that another member left unacknowledged. A
            // message that was sent before the subscription may arrive late if its publisher
            // resends it.
            let isLater =
                original.step > actor.firstSubscribed[orderingKey.connection] ?? .max
            let connections = "\(orderingKey.connection) \(orderingKey.publisherConnection)"
            if isFirst, let later = order.record(message.payload, key: connections, self),
                !mayReorder, isLater, !mayBeRepetition(message.payload, after: later, to: actor)
            {
                fail(
                    "\(actor.client.clientID) received \(message.payload) after \(later): "
                        + "sent at \(original.step), came at \(step)")
            }
        }
    }

    /// Whether a queue may have lost the first copy of a message that its publisher sent again. The
    /// repetition then follows the messages that were sent before it. At QoS 2 the broker
    /// recognizes a repetition, except after a restore.
    private func mayBeRepetition(_ payload: String, after later: String, to actor: SimulatedActor)
        -> Bool
    {
        guard let original = sent[payload], actor.isStored,
            original.qos == .atLeastOnce || original.isResentAfterRestore,
            sent[later]?.number ?? .max < original.resentBefore
        else { return false }
        // The publisher may have disconnected before it received the rejection.
        if allowsFullQueues { return true }
        guard let seconds = original.expirySeconds, let own = position(of: payload) else {
            return false
        }
        let overtakenAt = zip(actor.client.received, actor.receivedAt).first { message, _ in
            guard let other = position(of: message.payload) else { return false }
            return other.sequence == own.sequence && other.number > own.number
        }?.1
        // The expiry is rounded to seconds.
        return overtakenAt ?? 0 > original.step + 1_000 * (Int(seconds) - 1)
    }

    /// Checks that the subscriber received every acknowledged message that was sent after its
    /// SUBACK.
    mutating func checkDelivered(_ actor: SimulatedActor) {
        guard let since = actor.subscribedSince else { return }
        let received = Set(actor.client.received.map(\.payload))
        let first = actor.firstSubscribed.values.min() ?? since
        for message in acknowledged(actor.filter) where message.step > first {
            expectDelivery(
                received.contains(message.payload), isExcused: message.step <= since,
                "\(actor.client.clientID) never received \(message.payload), subscribed at step "
                    + "\(since), sent at \(message.step)")
        }
    }

    /// Checks that no connection of a clean session skipped an acknowledged message and received
    /// later ones. `checkDelivered` checks only the last connection of such a session.
    mutating func checkGaps(_ actor: SimulatedActor) {
        guard !actor.isStored else { return }
        var serials: [OrderingKey: Set<Int>] = [:]
        for message in actor.client.received where message.qos != .atMostOnce {
            guard let space = message.payload.lastIndex(of: " "),
                let serial = Int(message.payload[message.payload.index(after: space)...])
            else { continue }
            let orderingKey = OrderingKey(
                name: message.payload[..<space], connection: message.connection,
                publisherConnection: 0)
            serials[orderingKey, default: []].insert(serial)
        }
        var missed: [String] = []
        for (orderingKey, received) in serials {
            for serial in (received.min() ?? 0)...(received.max() ?? 0)
            where !received.contains(serial) {
                let payload = "\(orderingKey.name) \(serial)"
                guard let one = sent[payload], one.code != nil,
                    one.step > actor.firstSubscribed[orderingKey.connection] ?? .max
                else { continue }
                missed.append("\(payload) on connection \(orderingKey.connection)")
            }
        }
        for gap in missed.sorted() { fail("\(actor.client.clientID) skipped \(gap)") }
    }

    /// The acknowledged messages whose topics match the filter.
    func acknowledged(_ filter: String) -> [SentMessage] {
        messages(filter).filter { sent[$0.payload]?.code != nil }
    }

    /// All messages whose topics match the filter, in the order in which they were sent.
    func messages(_ filter: String) -> [SentMessage] {
        let topics = Set(sent.values.map(\.topic)).filter { Self.matches(filter, $0) }
        return sent.filter { topics.contains($0.value.topic) }
            .sorted { ($0.value.number, $0.key) < ($1.value.number, $1.key) }
            .map { payload, one in
                SentMessage(
                    payload: payload, qos: one.qos, step: one.step,
                    acknowledgedAt: one.acknowledgedAt ?? (one.code == nil ? .max : one.step),
                    attemptCount: one.attemptCount)
            }
    }

    func step(of payload: String) -> Int? { sent[payload]?.step }

    /// A minimal matcher for the workload's filters: `+` matches one level, and a final `#` matches
    /// the rest.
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
