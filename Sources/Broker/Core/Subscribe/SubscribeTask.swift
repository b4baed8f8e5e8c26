import Inbox
import MQTT
import Policy

/// A SUBSCRIBE or UNSUBSCRIBE that waits for its routes.
final class SubscribeTask {
    /// One filter of the packet.
    struct Entry {
        var filter: [UInt8]
        var options: SubscriptionOptions
        var code: ReasonCode
        /// The session did not have the filter before.
        var isNew = true
        /// It has put the filter into the worker's table, for a transient session.
        var isEntered = false
        /// Intent of a stored session, to be completed; 0 for none.
        var intent: UInt64 = 0
        var wantsRetained = false
        /// Counted for the tenant until its range has.
        var isReserved = false
        var isSharedReserved = false
    }

    let session: SessionRef
    let packetID: UInt16
    let isSubscribe: Bool
    let subscriptionID: UInt32
    var entries: [Entry] = []
    /// Answers to come.
    var waiting = 0
    /// Replays of retained messages that hold the connection back.
    var replaying = 0
    var incarnation: UInt64 = 0
    /// The request of the query door that it is carried out for: no packet answers it.
    var admin: UInt64?
    /// Of what the tenant has no more, if that is why filters could only be replaced.
    var exhausted: ResourceType?
    /// The quota or rate of the tenant for which filters were refused, for the log.
    var refusedFor: ResourceType?
    /// Of a stored session, whose routes are changed also if its connection has gone meanwhile.
    var name: SessionName?
    /// The SUBSCRIBE of which it takes back what was refused: that one is answered after it.
    var origin: SubscribeTask?

    init(session: SessionRef, packetID: UInt16, isSubscribe: Bool, subscriptionID: UInt32 = 0) {
        self.session = session
        self.packetID = packetID
        self.isSubscribe = isSubscribe
        self.subscriptionID = subscriptionID
    }

    /// Whether the session has got a filter, which the packet may name twice.
    func isGranted(_ filter: [UInt8]) -> Bool {
        entries.contains { !$0.code.isFailure && $0.filter == filter }
    }

    /// Filters that a full group has refused although the session's inbox has them.
    var refusedByGroup: [Int] {
        guard isSubscribe else { return [] }
        return entries.indices.filter {
            let entry = entries[$0]
            return entry.code == .quotaExceeded && entry.intent != 0 && !isGranted(entry.filter)
        }
    }

    /// What the session's inbox has recorded of some of the filters.
    func intents(_ positions: [Int]) -> IntentReadyMessage? {
        guard let name else { return nil }
        return IntentReadyMessage(
            session: name,
            intents: positions.filter { entries[$0].intent != 0 }.map { position in
                let entry = entries[position]
                return IntentReadyMessage.Intent(
                    number: entry.intent, isAddition: isSubscribe, incarnation: incarnation,
                    subscription: subscription(entry))
            })
    }

    /// What an entry asks for, as the session's inbox keeps it.
    func subscription(_ entry: Entry) -> StoredSubscription {
        StoredSubscription(
            filter: entry.filter,
            options: isSubscribe ? entry.options.rawValue : 0,
            subscriptionID: subscriptionID)
    }
}

/// Route changes that an inbox has recorded.
final class IntentTask {
    let message: IntentReadyMessage
    /// This worker has asked for them and sees to them until they are completed; others the inbox
    /// asks for again (`intentReady`).
    let isOwn: Bool
    var waiting = 0
    var hasFailed = false

    init(_ message: IntentReadyMessage, isOwn: Bool) {
        self.message = message
        self.isOwn = isOwn
    }
}
