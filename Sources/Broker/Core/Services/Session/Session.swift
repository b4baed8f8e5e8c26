import Base
import Inbox
import MQTT
import NodeAPI
import Policy

/// One connection and its session, stored in a cell of the worker's slab.
///
/// Owned by the worker from accept until the connection has closed and nothing refers to it. The
/// durable part of a persistent session is in its inbox range; this is the owner's view of it.
struct Session: ~Copyable {
    // The fields that every delivery reads are adjacent.
    var flags: Flags = []
    /// The index of the output cursor that receives its packets in this turn; -1 if no output
    /// memory is claimed.
    var cursor: Int32 = -1
    var tenant = TenantSlot(0)
    /// The largest packet that the client accepts, in bytes [MQTT-3.1.2-24].
    var packetSizeMax: UInt32 = .max
    private(set) var phase = SessionPhase.awaitsConnect
    var pause = InputPause()
    let generation: UInt32
    /// Since the connection was accepted.
    var traffic = Traffic()
    var windows: InflightWindows
    var connection: ConnectionKey

    // Identity, set by CONNECT.
    var names = SessionNames()
    /// The `BucketHash` of tenant and client id. Identifies the publisher in message records.
    var publisherHash: UInt64 = 0
    var ownerEpoch = OwnerEpoch.none
    /// Nil if the client is allowed everything.
    var access: AccessState?
    /// Nil for a Unix socket.
    var peerAddress: IPAddress?
    /// Whether a large message may still be on its way to the client; see `ReadProgress`. Declared
    /// here to use the padding after `peerAddress`.
    var hasLargeOutput = false
    var peerPort: UInt16 = 0
    /// Seconds; 0 when keep alive is off.
    var keepAlive: UInt16 = 0
    /// Declared here to use the padding before `optionalState`.
    let listener: UInt16

    /// Read through `cold` and `stored`; changed only by `LocalSessionTable`.
    var optionalState = OptionalSessionState.none

    var timer = TimerID.none
    /// When the last byte arrived, or when the broker last completed a pending publish of this
    /// client.
    var lastReceived: Instant
    /// Limits that apply from CONNACK until the connection closes, even if the settings change.
    var agreed = AgreedLimits()
    var merge = MergeMark()
    /// Seconds since 1970; 0 before CONNACK.
    var connectedAtSeconds: UInt32 = 0
    /// Slots of the worker's filter table that a transient session subscribes to.
    var filters = SlotList()

    struct Flags: OptionSet {
        let rawValue: UInt32
        static let cleanStart = Flags(rawValue: 1)
        /// Output is above the high watermark: QoS 1 and 2 wait in the queue.
        static let outputFull = Flags(rawValue: 1 << 2)
        /// The client sent no client id, so it is assigned a different one on each connection.
        static let hasAssignedID = Flags(rawValue: 1 << 1)
        /// The queue was reported as nearly full and has not been empty since.
        static let reportedNearlyFull = Flags(rawValue: 1 << 7)
        /// Changed only by `WillTable`.
        static let hasWill = Flags(rawValue: 1 << 26)
        /// A DISCONNECT with reason code 0 was received, so the will is discarded.
        static let willDiscarded = Flags(rawValue: 1 << 3)
        static let problemInformation = Flags(rawValue: 1 << 4)
        /// A session record was requested from the inbox range, for a persistent session or for a
        /// transient session with a will. The range must be notified when the connection ends.
        static let attached = Flags(rawValue: 1 << 5)
        /// It has an entry in the write watch of `OutputWriter`.
        static let writeWatched = Flags(rawValue: 1 << 6)
        static let owned = Flags(rawValue: 1 << 8)
        static let tenantCounted = Flags(rawValue: 1 << 9)
        /// The connection counts towards the node's connection limit.
        static let countedInNodeLimit = Flags(rawValue: 1 << 10)
        static let hasAliases = Flags(rawValue: 1 << 11)
        /// A rule denies some of the topics that the session subscribed to, so each delivery is
        /// authorized.
        static let checksDelivery = Flags(rawValue: 1 << 12)
        // Features that CONNACK announced as unavailable. Requesting one of them is an error.
        static let announcedNoWildcards = Flags(rawValue: 1 << 13)
        static let announcedNoShares = Flags(rawValue: 1 << 14)
        static let announcedNoSubscriptionIDs = Flags(rawValue: 1 << 15)
        /// The client's address has exceeded its connection rate limit.
        static let tooFast = Flags(rawValue: 1 << 17)
        /// The client was reported as a slow consumer and has not caught up since.
        static let slow = Flags(rawValue: 1 << 19)
        /// The will of an earlier connection has not been published yet; see `PublishRouter+History`.
        static let awaitsEarlierWill = Flags(rawValue: 1 << 16)
        // What the connection has published, and its will must follow; see `DepartureTask`.
        static let publishedQoS0 = Flags(rawValue: 1 << 18)
        static let publishedRetained = Flags(rawValue: 1 << 25)
        // Limits from the tenant's settings; see ConnectionHandler+Settings and WorkerServices+Bandwidth.
        /// Bytes read from the connection are metered.
        static let metersInput = Flags(rawValue: 1 << 20)
        /// Bytes of messages written to the connection are metered. QoS 0 messages also wait in the
        /// queue.
        static let metersOutput = Flags(rawValue: 1 << 21)
        /// Bytes of messages sent to the session count towards the tenant's fan-out limit.
        static let metersFanOut = Flags(rawValue: 1 << 22)
        /// The session was granted an expiry interval above 0.
        static let hasExpiry = Flags(rawValue: 1 << 23)
        /// The client can resume its session after a rebalance: it has chosen its ID, and the
        /// expiry interval is at least `RebalanceLimits.safeExpirySeconds`.
        static let outlastsMove = Flags(rawValue: 1 << 29)
        /// No messages are written until the connection's bandwidth limit has tokens again.
        static let outputHeld = Flags(rawValue: 1 << 24)
        /// Retained messages are being replayed to the session; see `WorkerServices.replays`.
        static let replays = Flags(rawValue: 1 << 27)
        /// The session cannot take more messages from shared groups. Either its unacknowledged
        /// shared messages have reached the queue's byte limit, or its leases use all available
        /// packet ids.
        static let sharesFull = Flags(rawValue: 1 << 28)
        /// The connection is read beyond its window of pending publishes; see
        /// `PublishRouter+PublisherPauses`.
        static let readsAhead = Flags(rawValue: 1 << 30)
        /// Publishers are waiting for this session's queue to shrink; see
        /// `Deliverer+CleanSessionBackpressure`.
        static let delaysPublishers = Flags(rawValue: 1 << 31)

        mutating func set(_ flag: Flags, to isOn: Bool) {
            if isOn { insert(flag) } else { remove(flag) }
        }
    }

    /// Whether QoS 0 packets can be copied to the connection unchanged, with no authorization,
    /// metering or queueing.
    var acceptsPlainCopies: Bool {
        phase == .live
            && flags.isDisjoint(with: [
                .outputFull, .outputHeld, .hasAliases, .checksDelivery, .metersOutput,
                .metersFanOut,
            ])
    }

    /// Returns a copy. Use `names` for read-only access.
    var clientID: [UInt8] { [UInt8](names.clientID) }
    var principal: [UInt8] { [UInt8](names.principal) }

    /// One and a half times the keep alive [MQTT-3.1.2-22].
    var keepAliveSpan: Duration { .milliseconds(Int(keepAlive) * 1500) }
    /// The identifier of the session in events: `user/clientID`.
    var eventID: String {
        String(decoding: names.principal, as: UTF8.self) + "/"
            + String(decoding: names.clientID, as: UTF8.self)
    }

    init(connection: ConnectionKey, generation: UInt32, listener: UInt16, now: Instant) {
        windows = InflightWindows(
            version: .v311, isStored: false, receiveMaximum: .max)
        self.connection = connection
        self.generation = generation
        self.listener = listener
        lastReceived = now
    }

    /// The only way to change `phase`. Stops the process if `event` cannot occur in this phase.
    mutating func transition(_ event: SessionPhase.Event) {
        guard let next = phase.next(on: event) else {
            invariantFailed("a session in phase \(phase) cannot handle \(event)")
        }
        phase = next
    }

    /// Whether the connection was opened and then closed, reset or abandoned without sending any
    /// MQTT byte.
    func isHealthCheck(endedBy event: Event) -> Bool {
        guard phase == .awaitsConnect,
            cold?.handshake.hasSentBytes != true
        else { return false }
        return [.channelError, .connectTimeout, .byServer].contains(event.kind)
    }
}

/// The limits negotiated by CONNECT and CONNACK. A changed setting applies from the next CONNECT.
struct AgreedLimits: BitwiseCopyable {
    /// The size in bytes of the largest packet that the client may send.
    var packetBytesMax: UInt32 = 0
    /// The number of QoS 1 and 2 publishes that the client may have in flight.
    var receiveMaximum: UInt16 = .max
    var topicAliasMax: UInt16 = 0
    /// The Receive Maximum that the client announced. A setting may lower the effective value at
    /// any time.
    var clientReceiveMaximum: UInt16 = .max
    /// Whether CONNECT had a session expiry interval above 0, regardless of what CONNACK granted.
    var asksForExpiry = false
    /// Whether the client is a mosquitto bridge. Its subscriptions are then No Local and Retain As
    /// Published.
    var isBridge = false
}
