import Base
import MQTT
import Policy

/// Compares what publishers and the operator were told with what the destination of a sink for all
/// tenants has got. It reads no state of the product. Checks that:
/// - A message arrives under its own tenant and topic, and only if a filter may have matched it.
/// - The first copies of a publisher's topic are in order.
/// - No two messages share an ID. A message has two only if its publisher may have repeated it.
/// - Every acknowledged message that was sent after the import arrives, or is a dead letter.
/// - What a purge has dropped neither arrives later, nor remains as a dead letter.
final class PlatformLedger {
    /// A message of a customer, or an acknowledged one of another workload.
    struct Message {
        let tenant: TenantName
        let topic: String
        /// Nil for a will, and for a message of another workload.
        let qos: QoS?
        /// It was not published before this time.
        var sentAt: Int
        var acknowledgedAt: Int?
    }

    /// A change that the operator has asked for at `start`, and that was confirmed at `end`.
    private struct Change {
        let start: Int
        var end = Int.max
    }

    /// The life of one filter of the sink.
    private struct Subscription {
        let filter: String
        var addition: Change
        var removal = Change(start: .max)
    }

    private let world: World
    /// By payload.
    private(set) var messages: [String: Message] = [:]
    /// The acknowledged messages, by their keys in `arrived`.
    private var acknowledged: [(key: String, message: Message)] = []
    /// Those of `acknowledged` that customers have sent, and that are owed and have not arrived.
    private var open: [String] = []
    /// The payloads of customers, and the `foreignKey`s of the others.
    private var arrived: Set<String> = []
    private var ids: [String: String] = [:]
    private var keysByID: [String: String] = [:]
    private var order = ArrivalOrder()
    private var subscriptions: [Subscription] = []
    /// The tenant is nil for a deletion of the sink.
    private var purges: [(tenant: TenantName?, change: Change)] = []
    private(set) var refusedCount = 0

    init(_ world: World) { self.world = world }

    // MARK: Publishers

    func recordSent(_ payload: String, to topic: String, in tenant: TenantName, qos: QoS?) {
        messages[payload] = Message(tenant: tenant, topic: topic, qos: qos, sentAt: world.now)
    }

    /// Records that a will has not been published yet.
    func postpone(_ will: String) { messages[will]?.sentAt = world.now }

    func recordAnswer(_ payload: String, isAccepted: Bool) {
        guard isAccepted else { return refusedCount += 1 }
        guard var message = messages[payload], message.acknowledgedAt == nil else { return }
        message.acknowledgedAt = world.now
        messages[payload] = message
        acknowledged.append((payload, message))
        open.append(payload)
    }

    /// Records an acknowledged message of another workload.
    func recordForeign(_ payload: String, to topic: String, in tenant: TenantName, sentAt: Int) {
        let message = Message(
            tenant: tenant, topic: topic, qos: nil, sentAt: sentAt, acknowledgedAt: world.now)
        acknowledged.append((Self.foreignKey(tenant, topic, payload), message))
    }

    private static func foreignKey(_ tenant: TenantName?, _ topic: String, _ payload: String)
        -> String
    {
        "of \(tenant?.text ?? "no tenant") to \(topic): \(payload)"
    }

    // MARK: The operator

    /// `change` returns when the sink has exactly these filters.
    func setFilters(_ filters: [String], _ change: () -> Void) {
        let live = subscriptions.indices.filter { subscriptions[$0].removal.start == .max }
        let removed = live.filter { !filters.contains(subscriptions[$0].filter) }
        let first = subscriptions.count
        for index in removed { subscriptions[index].removal = Change(start: world.now) }
        for filter in filters where !live.contains(where: { subscriptions[$0].filter == filter }) {
            subscriptions.append(Subscription(filter: filter, addition: Change(start: world.now)))
        }
        change()
        for index in removed { subscriptions[index].removal.end = world.now }
        for index in first..<subscriptions.count { subscriptions[index].addition.end = world.now }
    }

    /// `change` returns when the tenant, or else the sink, is deleted.
    func purge(_ tenant: TenantName?, _ change: () -> Void) {
        let index = purges.count
        purges.append((tenant, Change(start: world.now)))
        change()
        purges[index].change.end = world.now
    }

    private func purges(of tenant: TenantName) -> [Change] {
        purges.filter { $0.tenant == nil || $0.tenant == tenant }.map(\.change)
    }

    /// When the first purge that had to drop this message was confirmed.
    private func dropTime(of message: Message) -> Int? {
        purges(of: message.tenant).first { message.acknowledgedAt ?? .max < $0.start }?.end
    }

    private func subscriptions(matching message: Message) -> [Subscription] {
        subscriptions.filter { Journal.matches($0.filter, message.topic) }
    }

    private func isSubscribed(_ message: Message) -> Bool {
        subscriptions(matching: message).contains {
            $0.addition.end <= message.sentAt && message.acknowledgedAt ?? .max < $0.removal.start
        }
    }

    private func isExcused(_ message: Message) -> Bool {
        purges(of: message.tenant).contains { message.sentAt <= $0.end }
    }

    // MARK: The destination

    /// Returns the message if this is the first copy of a customer's.
    func record(_ arrival: ModelDestination.Arrival, _ journal: inout Journal) -> Message? {
        let payload = arrival.payload
        guard let message = messages[payload] else {
            if !world.scenario.has(.takesAllTopics) { journal.fail("'\(payload)' was never sent") }
            let key = Self.foreignKey(arrival.tenant, arrival.topic, payload)
            checkID(of: arrival, key: key, &journal)
            arrived.insert(key)
            return nil
        }
        if arrival.tenant != message.tenant || arrival.topic != message.topic {
            journal.fail("\(payload) came as \(arrival.topic) of \(arrival.tenant as Any)")
        }
        checkID(of: arrival, key: payload, &journal)
        checkRight(of: payload, message, hasID: arrival.id != nil, &journal)
        guard arrived.insert(payload).inserted else { return nil }
        // A full queue may have refused the first attempt, and its publisher missed that.
        let mayBeRenewed =
            world.scenario.has(.shortTenantQueues) && journal.repeated.contains(payload)
            && message.tenant == PlatformWorkload.flooder
        if let later = order.record(payload, key: message.topic, journal), !mayBeRenewed {
            journal.fail("\(payload) came after \(later)")
        }
        return message
    }

    private func checkID(
        of arrival: ModelDestination.Arrival, key: String, _ journal: inout Journal
    ) {
        guard let id = arrival.id else { return }
        if !id.hasSuffix("-\(arrival.tenant?.text ?? "")") {
            journal.fail("the ID \(id) of \(key) lacks its tenant")
        }
        if let other = keysByID.updateValue(key, forKey: id), other != key {
            journal.fail("\(key) and \(other) share the ID \(id)")
        }
        guard let message = messages[key], let qos = message.qos,
            let other = ids.updateValue(id, forKey: key), other != id
        else { return }
        let mayRepeat = qos == .atLeastOnce && world.isDisturbed(since: message.sentAt)
        if !mayRepeat, world.rig.restoreCount == 0, !isExcused(message) {
            journal.fail("\(key) came with the IDs \(other) and \(id)")
        }
    }

    /// Checks that the sink may still send this message. A republished one has no ID, and may have
    /// waited in the backend's queue.
    private func checkRight(
        of payload: String, _ message: Message, hasID: Bool, _ journal: inout Journal
    ) {
        // An attempt on an earlier connection may be routed after the acknowledgement.
        let isOpenEnded = message.qos == nil || journal.repeated.contains(payload)
        let latest = isOpenEnded ? .max : message.acknowledgedAt ?? .max
        if !subscriptions(matching: message).contains(where: {
            $0.addition.start <= latest && message.sentAt <= $0.removal.end
        }) {
            journal.fail("\(payload) came, although no filter matched it at \(message.sentAt)")
        }
        let settled = world.now - World.spreadTime
        if hasID, let end = dropTime(of: message), end < settled,
            !world.isDisturbed(since: settled)
        {
            journal.fail("\(payload) came, although a purge had dropped it at \(end)")
        }
    }

    func record(letters: Set<String>, of tenant: TenantName, poison: Set<String>) {
        for payload in letters.sorted() {
            guard let message = messages[payload], message.tenant == tenant,
                poison.contains(payload)
            else {
                return world.fail("platform: \(payload) is a letter of \(tenant) without reason")
            }
            world.expect(dropTime(of: message) == nil, "platform: \(tenant) inherits \(payload)")
        }
        arrived.formUnion(letters)
    }

    // MARK: What is owed

    /// The messages of customers that are owed and have not arrived, oldest first.
    func waiting() -> [Message] {
        open.removeAll { payload in
            arrived.contains(payload)
                || messages[payload].map { !isSubscribed($0) || isExcused($0) } == true
        }
        return open.compactMap { messages[$0] }
    }

    /// The owed messages that have not arrived, of those that were acknowledged before `time`.
    func missing(before time: Int) -> [(key: String, message: Message)] {
        acknowledged.filter { key, message in
            !arrived.contains(key) && message.acknowledgedAt ?? .max < time
                && isSubscribed(message) && !isExcused(message)
        }
    }

    func verify(before time: Int, _ journal: inout Journal) {
        for (key, message) in acknowledged
        where message.acknowledgedAt ?? .max < time && isSubscribed(message) {
            journal.expectDelivery(
                arrived.contains(key), isExcused: isExcused(message),
                "\(key) is lost, sent at \(message.sentAt)")
            guard arrived.contains(key), !isExcused(message) else { continue }
            if messages[key] == nil {
                world.reach(.otherWorkloadInSink)
            } else if message.qos == nil {
                world.reach(.willInSink)
            } else if purges.contains(where: { $0.tenant == message.tenant }) {
                world.reach(.successorInSink)
            }
        }
    }
}
