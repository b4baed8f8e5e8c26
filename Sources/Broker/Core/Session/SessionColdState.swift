import Base
import Inbox
import MQTT
import Policy

/// What few sessions need: allocated with its first use.
final class SessionColdState {
    /// Topic names by inbound alias - 1; empty where none is set.
    var inboundAliases: [[UInt8]] = []
    var outboundAliases: OutboundAliases?
    var will: WillMessage?
    /// The CONNECT under way, until CONNACK, and its bytes.
    var connect: ConnectPacket?
    var connectSize = 0
    /// Part of a first packet has come: this is more than a health check.
    var hasSentBytes = false
    /// How often the claim was repeated because another user still held the client id.
    var claimRetries: UInt8 = 0
    /// The client sent no client id, and gets another one with each connection.
    var hasAssignedID = false
    /// The node is ending the connection because it shuts down or is drained.
    var isSentAway = false
    /// Bytes by which a large message raises the limits of the output until that has drained.
    var outputAllowance: UInt32 = 0
    /// It is to go, by the leader's word, which overtook the one that makes it the owner.
    var eviction: (epoch: OwnerEpoch, reason: OwnerEvictMessage.Reason)?
    var peer: PeerName?
    /// Session expiry interval in seconds; 0xFFFFFFFF never.
    var expirySeconds: UInt32 = 0
    var authenticationMethod: [UInt8]?
    /// Data for CONNACK, from enhanced authentication.
    var authenticationData: [UInt8] = []
    /// The enhanced authentication under way.
    var exchange: (any AuthenticationExchange)?
    /// The session expiry interval of DISCONNECT.
    var expiryOverride: UInt32?
    /// The owner's view of a stored session's queue.
    var stored: StoredState?
    /// What it has as a member of shared groups.
    var share: ShareState?
    /// Limits publishes per second, where the tenant has a limit.
    var publishBucket = TokenBucket()
    /// Bytes read and bytes of messages written, where the tenant limits them.
    var bandwidth = BandwidthState()
    /// Bounds of a stored session's queue, as they went to its inbox with the attach.
    var queueLimits = QueueLimits(messagesMax: 0, bytesMax: 0, policy: .dropNewest)
    /// What was used up when the stored session was asked for.
    var exhausted: ResourceType?
    /// A stored session more was counted before it was there.
    var hasReservedSession = false
    /// What the packet at the head of the input waits for, or its verdicts.
    var authorization: PendingAuthorization?
    /// Messages of this turn that found the queue full, and whether the oldest went for them.
    var overflow: (count: Int, isOldest: Bool) = (0, false)
    /// Topic and size of open publishes by packet identifier, where the tenant is debugged.
    var openPublishes: [UInt16: (topic: String, size: Int)] = [:]

    /// Of one of them, as an allocator counts it, without what its fields refer to.
    static let byteCount = 576

    /// Whether a connected transient session can do without it: a new one would say the same.
    var isUnused: Bool {
        let hasProtocolState =
            will != nil || connect != nil || !inboundAliases.isEmpty || outboundAliases != nil
            || expirySeconds != 0 || expiryOverride != nil || authenticationMethod != nil
            || exchange != nil || peer?.isRelayed == true
        let hasWork =
            stored != nil || share != nil || authorization != nil || overflow.count != 0
            || !openPublishes.isEmpty || outputAllowance != 0
        let isCounted =
            !publishBucket.isUntouched || !bandwidth.isUntouched || exhausted != nil
            || hasReservedSession
        return !hasProtocolState && !hasWork && !isCounted
    }
}
