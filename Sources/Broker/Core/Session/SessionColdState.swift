import Base
import Inbox
import MQTT
import Policy

/// Session state that few sessions need. Allocated on first use.
final class SessionColdState {
    /// Topic names, indexed by inbound alias - 1. An entry is empty if its alias is not set.
    var inboundAliases: [[UInt8]] = []
    var outboundAliases: OutboundAliases?
    var will: WillMessage?
    /// The CONNECT in progress, kept until CONNACK.
    var connect: ConnectPacket?
    /// Its size in bytes, and when it was read; see `LatencyMetrics.stamp`.
    var connectRead: (size: UInt32, at: UInt32) = (0, 0)
    /// Whether part of a first packet has arrived, which means that the connection is not just a
    /// health check.
    var hasSentBytes = false
    /// The number of times that the claim was retried because another user still held the client
    /// id.
    var claimRetries: UInt8 = 0
    /// The client sent no client id, so it is assigned a different one on each connection.
    var hasAssignedID = false
    /// The node is closing the connection because the node is shutting down or being drained.
    var isClosedByDrain = false
    /// Bytes by which a large message raises the output limits until the output has drained.
    var outputAllowance: UInt32 = 0
    /// An eviction that arrived before this connection's claim or attach completed. `finishConnect`
    /// applies it after sending CONNACK.
    var eviction: (epoch: OwnerEpoch, reason: OwnerEvictMessage.Reason)?
    var peer: PeerName?
    /// The session expiry interval in seconds; 0xFFFFFFFF means that the session never expires.
    /// Valid until CONNACK.
    var expirySeconds: UInt32 = 0
    var authenticationMethod: [UInt8]?
    /// Data for CONNACK, from enhanced authentication.
    var authenticationData: [UInt8] = []
    /// The enhanced authentication exchange in progress.
    var exchange: (any AuthenticationExchange)?
    /// The session expiry interval that the client sent in DISCONNECT.
    var expiryOverride: UInt32?
    /// Read through `Session.stored`, which also finds it if this object has been freed.
    var queueState: StoredState?
    /// The session's state as a member of shared groups.
    var share: ShareState?
    /// Limits publishes per second, where the tenant has a limit.
    var publishBucket = TokenBucket()
    /// Token buckets for bytes read and message bytes written, if the tenant limits them.
    var bandwidth = BandwidthState()
    /// The limits of a persistent session's queue, as sent to its inbox in the attach command.
    var queueLimits = QueueLimits(messagesMax: 0, bytesMax: 0, policy: .dropNewest)
    /// The tenant resource that was exhausted when the persistent session was requested.
    var exhausted: ResourceType?
    /// Whether quota was reserved for a persistent session that may not exist yet.
    var hasReservedSession = false
    /// The pending or completed authorization of the packet at the head of the input.
    var authorization: PendingAuthorization?
    /// The number of messages dropped from the full queue in this turn, and whether the oldest
    /// messages were dropped to make room.
    var overflow: (count: Int, isOldest: Bool) = (0, false)
    /// Topic and size of pending publishes by packet identifier, if the tenant is in debug mode.
    var openPublishes: [UInt16: (topic: String, size: Int)] = [:]

    /// The allocated size of one instance, excluding the memory that its fields refer to.
    static let byteCount = 576

    /// Whether this object holds nothing but `queueState` and what only CONNECT needs, so that a
    /// connected session can free it.
    var isUnused: Bool {
        let hasProtocolState =
            will != nil || connect != nil || !inboundAliases.isEmpty || outboundAliases != nil
            || expiryOverride != nil || authenticationMethod != nil
            || exchange != nil || peer?.isRelayed == true
        let hasWork =
            share != nil || authorization != nil || overflow.count != 0
            || !openPublishes.isEmpty || outputAllowance != 0
        let isCounted =
            !publishBucket.isUntouched || !bandwidth.isUntouched || exhausted != nil
            || hasReservedSession
        return !hasProtocolState && !hasWork && !isCounted
    }
}
