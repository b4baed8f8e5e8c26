import Base
import Inbox
import MQTT
import Policy

/// Session state that few sessions need, or that only CONNECT needs. Allocated on first use.
///
/// Owned by its session. Each part keeps its own rules and says whether it is in use.
final class SessionColdState {
    var peer: PeerName?
    var handshake = ConnectHandshake()
    var authentication = EnhancedAuthentication()
    var inboundAliases = InboundAliases()
    var outboundAliases: OutboundAliases?
    /// Bytes by which a large message raises the output limits until the output has drained.
    var outputAllowance: UInt32 = 0
    /// The session expiry interval that the client sent in DISCONNECT.
    var expiryOverride: UInt32?
    /// Read through `Session.stored`, which also finds it if this object has been freed.
    var queueState: StoredState?
    /// The session's state as a member of shared groups.
    var share: ShareState?
    /// Limits publishes per second, where the tenant has a limit.
    var publishBucket = TokenBucket()
    var bandwidth = BandwidthState()
    var reservation = SessionReservation()
    /// The pending or completed authorization of the packet at the head of the input.
    var authorization: PendingAuthorization?
    var overflow = OverflowCount()
    /// Topic and size of pending publishes by packet identifier, if the tenant is in debug mode.
    var openPublishes: [UInt16: (topic: String, size: Int)] = [:]

    /// The allocated size of one instance, excluding the memory that its fields refer to.
    static let byteCount = 576

    /// Whether this object holds nothing but `queueState` and what only CONNECT needs, so that a
    /// connected session can free it.
    var isUnused: Bool {
        let hasProtocolState =
            handshake.packet != nil || !inboundAliases.isEmpty
            || outboundAliases != nil || expiryOverride != nil || authentication.isInUse
            || peer?.isRelayed == true
        let hasWork =
            share != nil || authorization != nil || !overflow.isEmpty || !openPublishes.isEmpty
            || outputAllowance != 0 || handshake.pending != nil
        let isCounted = !publishBucket.isUntouched || !bandwidth.isUntouched || reservation.isInUse
        return !hasProtocolState && !hasWork && !isCounted
    }
}
