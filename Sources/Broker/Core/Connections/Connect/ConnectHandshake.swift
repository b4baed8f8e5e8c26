import Base
import Inbox
import MQTT
import Policy

/// The progress of one connection from its first byte to CONNACK.
///
/// Part of `SessionColdState`. `packet` is set from `begin` until `finish`.
struct ConnectHandshake {
    private(set) var packet: ConnectPacket?
    /// The size of the CONNECT in bytes.
    private(set) var packetSize: UInt32 = 0
    /// When the CONNECT was read; see `LatencyMetrics.stamp`.
    private var readAt: UInt32 = 0
    /// Whether part of a first packet has arrived, which means that the connection is not just a
    /// health check.
    private(set) var hasSentBytes = false
    /// Whether the client has sent an empty ID, even if `packet` has got another.
    private(set) var awaitsClientID = false
    /// The number of times that the claim was retried because another user still held the client
    /// id.
    private var claimRetries: UInt8 = 0
    /// Whether a claim has found that the client id has an owner.
    var isTakeover = false
    /// See `StoredState.hasOtherMountPoint`.
    var hasOtherMountPoint = false
    /// See `StoredState.owesSendWindow`.
    var owesSendWindow = false
    var connack: ConnackAdditions?
    var pending: PendingConnack?
    /// An eviction that arrived before the claim or attach completed.
    private var eviction: (epoch: OwnerEpoch, reason: OwnerEvictMessage.Reason)?
    /// The granted session expiry interval in seconds; 0xFFFFFFFF means that the session never
    /// expires.
    var expirySeconds: UInt32 = 0
    /// The limits of a persistent session's queue, as sent to its inbox in the attach command.
    var queueLimits = QueueLimits(messagesMax: 0, bytesMax: 0, policy: .dropNewest)
    /// The changes of leader before the attach completed.
    var senders = PushSenders()

    mutating func recordPartialPacket() { hasSentBytes = true }

    mutating func begin(_ packet: ConnectPacket, size: Int, now: Instant) {
        self.packet = packet
        awaitsClientID = packet.clientID.isEmpty
        packetSize = UInt32(clamping: size)
        readAt = LatencyMetrics.stamp(now)
    }

    mutating func replaceClientID(with clientID: [UInt8]) { packet?.clientID = clientID }

    /// The client connects without the will that it asked for.
    mutating func removeWill() { packet?.will = nil }

    /// Returns false if the claim of the client id has been retried too often.
    mutating func retryClaim() -> Bool {
        guard claimRetries < WorkerLimits.claimRetriesMax else { return false }
        claimRetries += 1
        return true
    }

    /// Returns the CONNECT, or nil if it has had its CONNACK.
    mutating func finish() -> ConnectPacket? { packet.take() }

    func nanosecondsSinceRead(at now: Instant) -> UInt64 {
        UInt64(LatencyMetrics.stamp(now) &- readAt) << 10
    }

    /// Keeps an eviction until CONNACK has been sent.
    mutating func deferEviction(_ message: OwnerEvictMessage) {
        eviction = (message.ownerEpoch, message.reason)
    }

    /// The reason of the deferred eviction, if that was meant for the owner with this epoch.
    func deferredEviction(of epoch: OwnerEpoch) -> OwnerEvictMessage.Reason? {
        eviction?.epoch == epoch ? eviction?.reason : nil
    }
}
