/// The reason why a message was dropped. Every dropped message is counted under one of these
/// reasons, per tenant.
public enum DropReason: UInt8, CaseIterable, Sendable {
    /// The session ended before the message could be sent.
    case sessionClosed
    /// The session's queue was full.
    case overflow
    /// The subscriber is no longer authorized to read the topic.
    case noSubPermission
    /// The publisher is not authorized to publish to the topic.
    case noPubPermission
    /// The subscription has the No Local option, and the subscriber published the message.
    case noLocal
    /// The connection failed while the message was in flight.
    case channelError
    /// The message expiry interval elapsed.
    case expired
    /// The tenant exceeded a quota or a rate limit.
    case resourceExhausted
    /// The message is larger than the subscriber's maximum packet size.
    case oversize
    /// A QoS 0 message for a persistent session that is offline.
    case offlineQoS0
    /// A QoS 0 message for a client that does not read fast enough.
    case slowConsumer
    /// A QoS 0 message for which the mailbox of another loop, or the link to another node, had no
    /// room.
    case mailboxFull
    /// The publish rate of the connection was exceeded.
    case publishRate
    /// The message has more receivers than the tenant's fan-out limit allows.
    case fanoutLimit
    /// No member of the shared group could accept the message.
    case groupUnavailable
    /// A will was suppressed because the server shut down gracefully and the tenant disables wills
    /// at shutdown, because a ban discards it or its tenant was removed, or because it was held
    /// back and its topic has a newer retained message.
    case willSuppressed
    /// The topic is reserved: clients may not publish to it.
    case invalidTopic
    /// A retained message was rejected, because retained messages are disabled or a limit was
    /// reached.
    case retainRefused
    /// The store returned an error or did not respond.
    case storeError
    /// The node is low on memory.
    case memoryPressure
    /// A QoS 0 message that was shed because the event loop was overloaded: its turns took too
    /// long, or its deliveries were behind.
    case loopLate
    /// The subscriber rejected the message in PUBACK or PUBREC.
    case receiverRefused
    /// A QoS 0 message for persistent sessions while disk space is low.
    case diskFull
    /// The queue's backlog was among the largest while the budget for queued bytes or the disk was
    /// nearly full.
    case queueBudget
    /// An operator withdrew the queued message with `clients purge`.
    case purged

    /// The name in metrics, logs and the API.
    public var name: String { String(describing: self) }
}
