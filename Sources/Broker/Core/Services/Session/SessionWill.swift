import Base
import Inbox
import MQTT
import Policy

/// The fixed-size part of one connection's will, and what decides when it is published.
///
/// `WillTable` owns it, and stores the topic, the properties and the payload behind it.
package struct SessionWill {
    /// In seconds.
    let delayInterval: UInt32
    let propertiesCount: UInt32
    /// CONNECT gives the topic and the payload a 16-bit length each.
    let topicCount: UInt16
    let payloadCount: UInt16
    let messageExpiry: UInt32?
    let payloadFormat: UInt8?
    let qos: QoS
    let retain: Bool
    /// The client sent no client id, so it is assigned a different one on each connection.
    private let hasAssignedID: Bool
    /// The node is closing the connection for a shutdown or a drain.
    private(set) var isClosedByDrain = false
    /// The broker is closing the connection for a rebalance. No setting discards or hastens such a
    /// will.
    private var isMoved = false
    /// The broker is closing the connection for an outage or overload. No setting discards such a
    /// will.
    private var isClosedByOutage = false
    /// The connection has cancelled a postponed will, and can stand for no further client.
    var isSuccessor = false

    package init(_ message: WillMessage, hasAssignedID: Bool) {
        delayInterval = message.delayInterval
        propertiesCount = UInt32(message.forwardedProperties.count)
        topicCount = UInt16(message.topic.count)
        payloadCount = UInt16(message.payload.count)
        messageExpiry = message.messageExpiry
        payloadFormat = message.payloadFormat
        qos = message.qos
        retain = message.retain
        self.hasAssignedID = hasAssignedID
    }

    mutating func recordDrain() { isClosedByDrain = true }

    mutating func recordMove() { isMoved = true }

    package mutating func recordOutage() { isClosedByOutage = true }

    /// Treats a close as an outage if the cause is the broker's own trouble, and not the client.
    mutating func recordClose(_ kind: EventKind) {
        if kind == .serverBusy || kind == .inboxTransientError || kind == .resourceThrottled {
            recordOutage()
        }
    }

    /// The number of seconds to postpone the will because the broker closed the connection; 0
    /// if the will is not postponed. `keepAlive` is in seconds.
    package func postponement(keepAlive: UInt16, isStored: Bool, noWillAtShutdown: Bool?) -> UInt16
    {
        let waits =
            isMoved || isClosedByDrain && noWillAtShutdown == nil
            || isClosedByOutage && noWillAtShutdown != false
        guard waits else { return 0 }
        // A client with an assigned id cannot be recognized when it reconnects, so a postponed will
        // could be published after its return.
        if hasAssignedID, !isStored { return 0 }
        let bounds = WorkerLimits.postponedWillSeconds
        guard keepAlive > 0 else { return bounds.upperBound }
        let seconds = UInt16(clamping: Int(keepAlive) * 3 / 2)
        return min(max(seconds, bounds.lowerBound), bounds.upperBound)
    }
}

extension WillTable {
    /// A session's will as its inbox stores it, or nil if there is none.
    func stored(of session: SessionHandle, tenant: [UInt8], at time: WallTime) -> StoredWill? {
        guard let will = message(of: session) else { return nil }
        var writer = ByteWriter(capacity: 128 + will.payload.count)
        let fields = MessageRecordFields(
            qos: will.qos, retain: will.retain, expirySeconds: will.messageExpiry,
            publishedAt: time, publisherHash: session.pointee.publisherHash)
        MessageRecordEncoding(
            fields, tenantSize: tenant.count, clientIDSize: session.pointee.names.clientID.count,
            topicSize: will.topic.count, propertiesSize: will.forwardedProperties.count,
            payloadSize: will.payload.count
        ).write(
            into: &writer, tenant: tenant.span.bytes,
            clientID: RawSpan(_unsafeBytes: session.pointee.names.clientID),
            topic: will.topic.span.bytes, properties: will.forwardedProperties.span.bytes,
            payload: will.payload.span.bytes)
        return StoredWill(delaySeconds: will.delayInterval, record: writer.array)
    }
}
