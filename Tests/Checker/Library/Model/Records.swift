/// The index of an event that has not happened, and may never happen.
let never = Int.max

/// The state of one client ID of a tenant, across all its connections.
struct Client {
    let tenant: Int
    let name: String
    /// The current session, or the session that the client had when its last connection closed.
    var session: Int?
    /// The last connection that was attached.
    var latest: Int?
    /// The connections that are attached and not known to be closed.
    var open: [Int] = []
    /// The connections whose CONNECT got no response.
    var unanswered: [Int] = []
    /// Whether every CONNECT asked to resume the session and never expire it. The session then
    /// exists, whichever CONNECT took effect.
    var keepsSession = true
    /// The client's QoS 1 and 2 publishes that got no response.
    var unacknowledged: [Int] = []
    var revocations: [Revocation] = []
}

/// A revoked read permission of a client.
struct Revocation {
    let filter: String
    let invoked: Int
    var completed = never
    var completedAt: UInt64 = .max
    /// The event that invoked granting the permission again.
    var granted = never
}

/// One network connection.
struct Connection {
    let client: Int
    let connect: Connect
    /// The event of its CONNECT.
    let invoked: Int
    let invokedAt: UInt64
    var will: Int?
    var attached = never
    var attachedAt: UInt64 = .max
    var session = -1
    /// The last invocation that the broker has certainly seen on this connection. It proves that
    /// the connection was alive at that event.
    var proof: Int
    var proofAt: UInt64
    /// The last invocation on this connection that got a response. The broker has read all earlier
    /// packets.
    var answered = -1
    var ended = never
    var endedAt: UInt64 = .max
    /// The event of its DISCONNECT.
    var disconnect: Int?
    var keepsWill = false
    /// Whether the client ended the connection itself.
    var isAborted = false
    /// The time by which the broker had read the DISCONNECT.
    var disconnectReadAt: UInt64?
    /// The connection that was attached next for the same client.
    var successor: Int?
}

/// A client's session. It starts at a CONNACK without Session Present and can outlive a connection.
struct Session {
    let client: Int
    /// The session expiry interval, in seconds.
    var expiry: UInt64
    /// The event of the CONNACK that started the client's next session.
    var replaced = never
    /// Whether another CONNECT may have replaced the session unobserved.
    var isDoubtful = false
    /// The subscriptions by filter. A filter has several if it was unsubscribed and subscribed
    /// again.
    var subscriptions: [Int: [Subscription]] = [:]
    /// The keys of `subscriptions` in the order of subscribing.
    var filters: [Int] = []
    /// The filters whose `Subscription.replayedBy` is not known yet.
    var replaying: [Int] = []

    var isStored: Bool { expiry > 0 }
}

/// A session's subscription to a filter, from its first SUBSCRIBE to its UNSUBACK.
struct Subscription {
    /// The event of the first SUBSCRIBE. From then on the subscription may be active.
    let begun: Int
    /// The event of the last SUBSCRIBE.
    var renewed: Int
    /// For each SUBSCRIBE, the event of its SUBACK. Until then the SUBSCRIBE may replay retained
    /// messages.
    var replays: [Int] = [never]
    /// The event of the first response to a packet that was sent after the last SUBACK. A replay
    /// may follow its SUBACK, but it has no message that was published after this event.
    var replayedBy = never
    /// The event of the SUBACK since which the subscription is certainly active.
    var held = never
    /// The event of an UNSUBSCRIBE that was not followed by another SUBACK.
    var leaving = never
    /// The event of the UNSUBACK.
    var ended = never
    /// The lowest and the highest QoS that it may have had.
    var lowestQoS: UInt8
    var highestQoS: UInt8
    var isNoLocal: Bool
    var wantsRetained: Bool
    /// Whether any SUBSCRIBE asked that live messages keep their retain flag.
    var keepsFlag: Bool
    /// Whether every SUBSCRIBE asked for that.
    var alwaysKeepsFlag: Bool
    /// Whether any SUBSCRIBE asked for retained messages.
    var mayReplay: Bool
    /// The subscription identifier of each SUBSCRIBE, or 0 for none.
    var identifiers: [UInt64]

    var isHeld: Bool { held != never && leaving == never && ended == never }
}

/// The outcome of an operation.
enum Outcome { case open, ok, fail, unknown }

/// A publish or a will.
struct Message {
    let publish: Publish
    let isWill: Bool
    let tenant: Int
    let topic: Int
    let publisher: Int
    let connection: Int
    let invoked: Int
    let invokedAt: UInt64
    /// The previous message on the same connection with the same topic and QoS.
    var previous: Int?
    var outcome = Outcome.open
    var completed = never
    var completedAt: UInt64 = .max
    /// Whether the client may have resent the message after a reconnect, so that it may be in
    /// flight more than once.
    var isRepeated = false
    /// Whether the message may have been resent in a new session. The broker then cannot
    /// deduplicate it, even at QoS 2.
    var isRenewed = false
    /// Whether the broker may still route the message after acknowledging it.
    var isDeferred = false

    var qos: UInt8 { publish.qos }

    /// The event up to which the message may reach new subscribers.
    var effectiveUntil: Int {
        outcome == .ok && qos > 0 && !isWill && !isRepeated && !isDeferred ? completed : never
    }
}

/// An operation that is not a message.
struct Request {
    enum Kind { case subscribe, unsubscribe, disconnect, revoke, grant }

    let kind: Kind
    let connection: Int
    let invoked: Int
    let invokedAt: UInt64
    /// The session or, for permissions, the client.
    var owner = -1
    /// The filter or, for permissions, the index in the client's `revocations`.
    var target = -1
    var qos: UInt8 = 0
    var outcome = Outcome.open
}

/// The deliveries of one message to one session.
struct Receipt {
    /// The event of the first delivery.
    let first: Int
    /// The connection of the first delivery, or of the last delivery with DUP after a reconnect.
    var connection: Int
    /// Deliveries that no reconnect explains.
    var copies = 1
    /// How many of `copies` had QoS 2.
    var exactCopies = 0
    /// Deliveries with DUP on `connection`.
    var redeliveries = 0
    /// The event of the last acknowledgement.
    var acknowledged = never
    /// The subscription identifiers of all deliveries.
    var identifiers: [UInt64] = []
    /// Whether one of the deliveries may have been the replay of a retained message.
    var mayBeReplay = false
}

/// A session and a message.
struct Pair: Hashable {
    let session: Int
    let message: Int

    static func == (left: Pair, right: Pair) -> Bool {
        left.session == right.session && left.message == right.message
    }
    func hash(into hasher: inout Hasher) { hasher.combine(session << 32 | message) }
}

/// Identifies a sequence of messages that must stay in order.
struct OrderingKey: Hashable {
    /// The receiving session, or -1 for a sequence of sent messages.
    let session: Int
    /// The publishing client or, for a sequence of sent messages, its connection.
    let publisher: Int
    let topic: Int
    let qos: UInt8

    func hash(into hasher: inout Hasher) {
        hasher.combine(session << 32 ^ publisher)
        hasher.combine(topic << 8 | Int(qos))
    }
}

/// A message that a session had not received when a later message of the same `OrderingKey`
/// arrived.
struct Gap {
    let session: Int
    let missing: Int
    let later: Int
    let event: Int
}

/// The observed reads of a retained message.
struct RetainedReads {
    /// The event of the first delivery. The message had been written by then.
    var first: Int
    /// The latest SUBSCRIBE that received the message, and that delivery. The message had not been
    /// overwritten before that SUBSCRIBE.
    var asked: Int
    var delivered: Int
}

/// The first delivery of a will.
struct WillDelivery {
    let event: Int
    let at: UInt64
}

/// A message of a shared group that was delivered to a second session.
struct GroupRepeat {
    let message: Int
    /// The QoS with which the second member received it.
    let qos: UInt8
    let filter: Int
    let first: Int
    let second: Int
    /// The connections on which the two members received it.
    let firstConnection: Int
    let secondConnection: Int
    let event: Int
}
