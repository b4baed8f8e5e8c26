/// One action or observation of a client. A history is a sequence of events.
///
/// An operation (connect, subscribe, publish …) takes effect at some time between its invocation
/// event and its outcome event. Without an outcome it may take effect later, or never. Events are
/// in time order, so a single recorder writes the events of all clients of a history.
package struct Event: Equatable, Sendable {
    /// Microseconds on one monotonic clock.
    package var time: UInt64
    /// The number of the connection, assigned by the recorder and never reused. 0 for an event that
    /// belongs to no connection.
    package var connection: Int
    package var action: Action

    package init(time: UInt64, connection: Int = 0, _ action: Action) {
        self.time = time
        self.connection = connection
        self.action = action
    }
}

/// The kind of an event, with its data. Each `id` identifies one operation or message in the whole
/// history.
package enum Action: Equatable, Sendable {
    /// The client sends CONNECT.
    case connect(Connect)
    /// CONNACK: the broker has attached the connection to a new or a resumed session.
    case connected(isResumed: Bool)
    /// The connection was refused or never reached a broker. It had no effect.
    case refused
    /// The client has seen the connection close. The close is abnormal unless a `disconnect`
    /// precedes it.
    case closed
    /// The client ends the connection itself, instead of waiting for the broker to close it.
    case abort
    /// The client sends DISCONNECT. The matching `ok` means that the broker has read it.
    case disconnect(id: String, keepsWill: Bool)
    case subscribe(Subscribe)
    case unsubscribe(id: String, filter: String)
    case publish(Publish)
    /// The operation has taken effect. `qos` is the QoS that a SUBACK granted, if it is lower than
    /// requested.
    case ok(id: String, qos: UInt8?)
    /// The operation has had no effect and never will.
    case fail(id: String)
    /// The client will never learn whether the operation took effect.
    case unknown(id: String)
    /// A message arrives. For QoS 2, a recorder writes either every PUBLISH, or each message once
    /// when it is released.
    case deliver(Delivery)
    /// The client has acknowledged a message: it has sent PUBACK, or received PUBREL.
    case acknowledge(id: String)
    /// Revokes a client's permission to read the topics that a filter matches, effective from the
    /// `ok`.
    case revoke(Permission)
    case grant(Permission)
    /// An entry in the broker's record of dropped messages.
    case drop(Drop)
    case bounds(Bounds)
    /// The last event: all faults are healed, and all messages in flight have had time to arrive.
    case settled
}

/// The client and the session parameters of a CONNECT.
package struct Connect: Equatable, Sendable {
    package var tenant = ""
    package var client: String
    package var isClean = true
    /// The session expiry interval, in seconds. `forever` means that the session never expires.
    package var expiry: UInt64 = 0
    /// The keep-alive interval, in seconds. With 0, the broker need not detect that a client has
    /// gone.
    package var keepAlive: UInt64 = 0
    package var will: Publish?
    /// The will delay interval, in seconds.
    package var willDelay: UInt64 = 0

    package static let forever = UInt64.max

    package init(tenant: String = "", client: String) {
        self.tenant = tenant
        self.client = client
    }
}

/// A subscription to one filter. A SUBSCRIBE with several filters is recorded as several
/// subscriptions.
package struct Subscribe: Equatable, Sendable {
    package var id: String
    package var filter: String
    package var qos: UInt8 = 0
    package var isNoLocal = false
    /// Whether the subscription requests retained messages.
    package var wantsRetained = true
    /// Retain as published: live messages keep their retain flag.
    package var keepsFlag = false
    /// The subscription identifier, or 0 for none.
    package var identifier: UInt64 = 0

    package init(id: String, filter: String, qos: UInt8 = 0) {
        self.id = id
        self.filter = filter
        self.qos = qos
    }
}

/// A published message. Its ID identifies it in every delivery.
package struct Publish: Equatable, Sendable {
    package var id: String
    package var topic: String
    package var qos: UInt8 = 0
    package var isRetained = false
    /// Whether the payload is empty. An empty payload cannot carry an ID, so its deliveries are not
    /// recorded.
    package var isEmpty = false
    /// The message expiry interval, in seconds. 0 means no expiry.
    package var expiry: UInt64 = 0
    package var content = Content()

    package init(id: String, topic: String, qos: UInt8 = 0) {
        self.id = id
        self.topic = topic
        self.qos = qos
    }
}

/// Digests of the parts of a message that the broker must forward unchanged. The recorder chooses
/// the digest function. An empty digest was not recorded, and is not compared.
package struct Content: Equatable, Sendable {
    package var payload = ""
    /// The digest of the MQTT 5 properties that travel from the publisher to the subscriber.
    package var properties = ""

    package init() {}
}

/// A PUBLISH as a client received it.
package struct Delivery: Equatable, Sendable {
    package var id: String
    package var topic: String
    package var qos: UInt8 = 0
    package var isRetained = false
    package var isDuplicate = false
    package var content = Content()
    /// The subscription identifiers in the packet.
    package var identifiers: [UInt64] = []

    package init(id: String, topic: String, qos: UInt8 = 0) {
        self.id = id
        self.topic = topic
        self.qos = qos
    }
}

/// The permission of one client to read the topics that a filter matches.
package struct Permission: Equatable, Sendable {
    package var id: String
    package var tenant = ""
    package var client: String
    package var filter: String

    package init(id: String, tenant: String = "", client: String, filter: String) {
        self.id = id
        self.tenant = tenant
        self.client = client
        self.filter = filter
    }
}

/// A message that the broker reports as dropped.
package struct Drop: Equatable, Sendable {
    package var id: String
    package var tenant = ""
    /// The client for which the message was dropped, or empty if it was dropped for all clients.
    package var client = ""
    /// The drop reason as named in metrics and logs, such as `overflow`.
    package var reason: String

    package init(id: String, tenant: String = "", client: String = "", reason: String) {
        self.id = id
        self.tenant = tenant
        self.client = client
        self.reason = reason
    }
}

/// The broker's tolerances, with times in seconds. They apply from this event on.
package struct Bounds: Equatable, Sendable {
    /// How late a session or a message may expire.
    package var expiry: UInt64 = 5
    /// How long deliveries may continue after a permission was revoked.
    package var revoke: UInt64 = 1
    /// How late a will may be published after its connection has closed and its delay has passed.
    package var will: UInt64 = 5
    /// How long after its connection has closed an operation without an outcome may still take
    /// effect.
    package var limbo: UInt64 = 30
    /// How long a fenced node may keep serving its clients before it learns that it is fenced. A
    /// nonzero value also means that leaders may change, so messages that were leased to group
    /// members may be leased again.
    package var fence: UInt64 = 0
    /// Whether the broker runs without faults, overload and limits. It then has no reason to refuse
    /// an operation, close a connection, or lose or repeat a message.
    package var isFaultless = false

    package init() {}
}
