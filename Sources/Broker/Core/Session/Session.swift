import Base
import Inbox
import MQTT
import Policy

/// A session on this worker by slab index, with the number that tells a reused cell apart.
struct SessionRef: Hashable, BitwiseCopyable, Sendable {
    var index: Int32
    var generation: UInt32
}

/// One connection and its session on a worker: a cell of the worker's slab.
///
/// Owned by the worker, from accept until the connection has closed and nothing refers to it any
/// more. A stored session's durable part lives in its inbox range; this is the owner's view.
struct Session: ~Copyable {
    // What each delivery reads stands together.
    var flags: Flags = []
    /// Where its packets are written in this turn; -1 if no room is claimed.
    var cursor: Int32 = -1
    var tenant = TenantSlot(0)
    /// Bytes; what the client takes in one packet [MQTT-3.1.2-24].
    var packetSizeMax: UInt32 = .max
    private(set) var phase = SessionPhase.awaitsConnect
    var pause = InputPause()
    let listener: UInt16
    let generation: UInt32
    var windows: InflightWindows
    var connection: ConnectionKey

    // Identity, set by CONNECT.
    var names = SessionNames()
    /// BucketHash of tenant and client id: tells a publisher apart in message records.
    var publisherHash: UInt64 = 0
    var ownerEpoch = OwnerEpoch.none
    /// Nil where everything is allowed.
    var access: AccessState?
    /// Nil for a Unix socket.
    var peerAddress: IPAddress?
    var peerPort: UInt16 = 0
    /// Seconds; 0 when keep alive is off.
    var keepAlive: UInt16 = 0

    // Protocol state that only a few clients use stays behind one pointer.
    var cold: SessionColdState?

    var timer = TimerID.none
    /// When the last byte came, or the last unfinished publish of ours ended.
    var lastReceived: Instant
    /// What holds for this connection from CONNACK to its end, whatever the settings become.
    var agreed = AgreedLimits()
    /// Of the last merge of overlapping subscriptions that it was in; see `MergeTable`.
    var mergeStamp: UInt32 = 0
    var mergeIndex: Int32 = 0
    /// Seconds since 1970; 0 before CONNACK.
    var connectedAtSeconds: UInt32 = 0
    /// Slots of the worker's filter table that a transient session subscribes to.
    var filters = SlotList()

    struct Flags: OptionSet {
        let rawValue: UInt32
        static let cleanStart = Flags(rawValue: 1)
        /// Output is above the high watermark: QoS 1 and 2 wait in the queue.
        static let outputFull = Flags(rawValue: 1 << 2)
        /// A DISCONNECT with reason 0 came: the will is discarded.
        static let willDiscarded = Flags(rawValue: 1 << 3)
        static let problemInformation = Flags(rawValue: 1 << 4)
        /// The inbox range was asked for a session record (stored, or transient with a will): it is
        /// to be told when the connection ends.
        static let attached = Flags(rawValue: 1 << 5)
        /// It has an entry in the write watch of `OutputWriter`.
        static let writeWatched = Flags(rawValue: 1 << 6)
        static let owned = Flags(rawValue: 1 << 8)
        static let tenantCounted = Flags(rawValue: 1 << 9)
        /// Counted among the node's clients.
        static let countedInNodeLimit = Flags(rawValue: 1 << 10)
        static let hasAliases = Flags(rawValue: 1 << 11)
        /// A rule denies part of what it subscribed to: each delivery is judged.
        static let checksDelivery = Flags(rawValue: 1 << 12)
        // What CONNACK said that the server does not do: asking for it is an error then.
        static let toldNoWildcards = Flags(rawValue: 1 << 13)
        static let toldNoShares = Flags(rawValue: 1 << 14)
        static let toldNoSubscriptionIDs = Flags(rawValue: 1 << 15)
        /// Its address connects too often.
        static let tooFast = Flags(rawValue: 1 << 17)
        /// It was reported as slow and has not caught up.
        static let slow = Flags(rawValue: 1 << 19)
        // What the tenant's settings limit; see Worker+Settings and Worker+Bandwidth.
        /// Bytes read from it are counted.
        static let metersInput = Flags(rawValue: 1 << 20)
        /// Bytes of messages written to it are counted; QoS 0 waits in the queue too.
        static let metersOutput = Flags(rawValue: 1 << 21)
        /// Bytes of messages to it count towards the tenant's fan-out.
        static let metersFanOut = Flags(rawValue: 1 << 22)
        /// No messages are written until its bandwidth has tokens again.
        static let outputHeld = Flags(rawValue: 1 << 24)
        /// Retained messages are on their way to it: see `Worker.replays`.
        static let replays = Flags(rawValue: 1 << 27)
        /// It has not acknowledged as many bytes of shared groups as a queue may have, or as many
        /// leases as there are packet ids for.
        static let sharesFull = Flags(rawValue: 1 << 28)
        /// It is read beyond its window of open publishes: see `Worker+PublisherPauses`.
        static let readsAhead = Flags(rawValue: 1 << 30)
        /// Publishers wait for its queue to shrink: see `Worker+CleanSessionBackpressure`.
        static let delaysPublishers = Flags(rawValue: 1 << 31)
    }

    /// QoS 0 can be written to it as it comes: nothing is to be checked, counted or held back.
    var takesCopies: Bool {
        phase == .live
            && flags.isDisjoint(with: [
                .outputFull, .outputHeld, .hasAliases, .checksDelivery, .metersOutput,
                .metersFanOut,
            ])
    }

    /// Copies: what only looks takes `names`.
    var clientID: [UInt8] { [UInt8](names.clientID) }
    var principal: [UInt8] { [UInt8](names.principal) }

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
}

/// What CONNECT and CONNACK said to each other: a changed setting concerns the next CONNECT.
struct AgreedLimits: BitwiseCopyable {
    /// Bytes of the largest packet that the client may send.
    var packetBytesMax: UInt32 = 0
    /// QoS 1 and 2 publishes of the client that may be open at once.
    var receiveMaximum: UInt16 = .max
    var topicAliasMax: UInt16 = 0
    /// What the client said it takes at once; a setting may narrow it at any time.
    var clientReceiveMaximum: UInt16 = .max
    /// CONNECT had a session expiry interval above 0, whatever CONNACK made of it.
    var asksForExpiry = false
    /// A mosquitto bridge: its subscriptions are No Local and Retain As Published.
    var isBridge = false
}
