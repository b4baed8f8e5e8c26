import Base
import JSONCoding
import MQTT
import NodeAPI
import Policy

/// A session in a response.
struct SessionBody: Encodable {
    private let tenant, clientID, user: String
    private let online, stored, hasWill: Bool
    private var subscriptionCount, queuedMessages: UInt32
    private let queuedBytes: UInt64
    private let sessionExpiryInterval: UInt32?
    private let node, expiresAt, disconnectedAt: UInt64?
    private var connection: ConnectionBody?
    private var will: JSONValue?
    var traffic: JSONValue?
    private let subscriptions: [SubscriptionBody]?

    init(_ session: AdminSession, of tenant: TenantName, subscriptions: [AdminSubscription]?) {
        self.tenant = tenant.text
        clientID = session.clientID.text
        user = session.user.text
        online = session.isOnline
        stored = session.isStored
        hasWill = session.hasWill
        subscriptionCount = session.subscriptionCount
        queuedMessages = session.queuedMessages
        queuedBytes = session.queuedBytes
        sessionExpiryInterval = session.isStored ? session.expirySeconds : nil
        node = session.node?.rawValue
        expiresAt = session.isOnline || session.expiresAt == 0 ? nil : session.expiresAt
        disconnectedAt = session.offlineSince == 0 ? nil : session.offlineSince
        self.subscriptions = subscriptions?.map { SubscriptionBody($0) }
    }

    mutating func add(_ shown: WillSummary) {
        will = [
            "topic": .text(shown.topic.text), "qos": .integer(Int(shown.qos.rawValue)),
            "retain": .flag(shown.retain), "payloadBytes": .integer(shown.payloadBytes),
            "delaySeconds": .integer(Int(shown.delaySeconds)),
        ]
    }

    /// Adds the details that only the session's worker knows.
    mutating func add(_ shown: AdminConnection, _ owner: AdminSession.Owner) {
        connection = ConnectionBody(shown, owner)
        guard !stored else { return }
        queuedMessages = shown.queuedMessages
        subscriptionCount = shown.subscriptionCount
    }
}

private struct ConnectionBody: Encodable {
    let peer, listener, protocolVersion: String
    let webSocket: Bool
    let keepAlive, receiveMaximum, loop: UInt16
    let inFlight: UInt32
    let connectedAt, node: UInt64

    init(_ connection: AdminConnection, _ owner: AdminSession.Owner) {
        peer = connection.peer
        listener = connection.listener
        protocolVersion =
            switch connection.version {
            case .v31: "3.1"
            case .v311: "3.1.1"
            case .v5: "5.0"
            }
        webSocket = connection.isWebSocket
        keepAlive = connection.keepAlive
        receiveMaximum = connection.receiveMaximum
        loop = owner.address.worker.rawValue
        inFlight = connection.inFlight
        connectedAt = connection.connectedAt
        node = owner.address.node.rawValue
    }
}
