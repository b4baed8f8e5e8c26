import Base
import RangeAPI

/// The status of a command result or query response. The raw values are part of the wire format.
package enum InboxStatus: UInt8, Sendable, CaseIterable {
    case ok = 0
    /// The bytes could not be parsed. Nothing was changed.
    case malformed = 1
    /// The owner epoch does not match the session's, because another connection has taken over the
    /// client ID.
    case staleOwner = 2
    /// The session does not exist, or has a different incarnation.
    case noSession = 3
    /// A limit that the command carries has been reached.
    case quotaExceeded = 4
    /// The client id is bound to another principal.
    case notAuthorised = 5
    /// The claim was displaced by a newer claimant, or the wait queue is full.
    case superseded = 6
    /// The same connection has repeated its claim. Only its latest query is granted.
    case repeated = 7
    /// This replica is not the leader, so it cannot decide ownership.
    case notLeader = 8
    /// The packet ID or idempotency key is already recorded. Nothing was added.
    case duplicate = 9
    /// The message was stored, but the outbox is more than half full. The response to the publisher
    /// should be delayed a little. For an attach: nothing was changed, because too many routes of
    /// the session have yet to change.
    case crowded = 10
    /// The idempotency key is recorded for a different message. Nothing was added.
    case keyReused = 11
}

/// What happens to a message that arrives at a full queue.
package enum QueuePolicy: UInt8, Sendable, CaseIterable {
    case dropOldest = 0
    case dropNewest = 1
    /// Like `dropNewest`, but the publisher is notified.
    case reject = 2
    /// Publishers are slowed while a subscriber is connected; otherwise like `dropNewest`.
    case backpressure = 3
    /// Like `dropNewest`, and a connected subscriber is disconnected.
    case disconnect = 4
}

/// The limits of one session's queue, taken from the tenant's settings.
package struct QueueLimits: Equatable, Sendable {
    package var messagesMax: UInt32
    /// `bytesMax` in bytes, or in blocks of 4 KiB if `countsBlocks`.
    private(set) var storedBytesMax: UInt32
    /// Values above 4 GiB are rounded down to a multiple of 4 KiB.
    package var bytesMax: UInt64 { UInt64(storedBytesMax) << (countsBlocks ? Self.blockShift : 0) }
    package var policy: QueuePolicy
    /// Whether a full queue drops its oldest QoS 0 message instead of the new one. QoS 0 messages
    /// are counted separately, against their own limit of `messagesMax`.
    package var dropsOldestQoS0: Bool
    private var countsBlocks: Bool

    package init(
        messagesMax: UInt32, bytesMax: UInt64, policy: QueuePolicy, dropsOldestQoS0: Bool = false
    ) {
        self.messagesMax = messagesMax
        countsBlocks = bytesMax > UInt32.max
        storedBytesMax = UInt32(clamping: countsBlocks ? bytesMax >> Self.blockShift : bytesMax)
        self.policy = policy
        self.dropsOldestQoS0 = dropsOldestQoS0
    }

    private static let blockShift: UInt64 = 12
    private static let qos0Bit: UInt8 = 0x80
    private static let blocksBit: UInt8 = 0x40

    /// The policy, with bit 7 for `dropsOldestQoS0` and bit 6 for `countsBlocks`.
    var storedPolicy: UInt8 {
        policy.rawValue | (dropsOldestQoS0 ? Self.qos0Bit : 0) | (countsBlocks ? Self.blocksBit : 0)
    }

    /// An unknown policy is read as `dropOldest`; `storedPolicy` then differs from the argument.
    @inline(__always)
    init(messagesMax: UInt32, storedBytesMax: UInt32, storedPolicy: UInt8) {
        self.messagesMax = messagesMax
        self.storedBytesMax = storedBytesMax
        countsBlocks = storedPolicy & Self.blocksBit != 0
        dropsOldestQoS0 = storedPolicy & Self.qos0Bit != 0
        policy =
            QueuePolicy(rawValue: storedPolicy & ~(Self.qos0Bit | Self.blocksBit)) ?? .dropOldest
    }

    /// The limits of a shared group's queue. Such a queue never drops its oldest messages, because
    /// a message that one member returns must not displace messages meant for other members.
    package var forGroup: QueueLimits {
        var limits = self
        limits.dropsOldestQoS0 = false
        if policy != .backpressure { limits.policy = .dropNewest }
        return limits
    }

    /// messages max u32 | stored bytes max u32 | stored policy u8
    func encode(into writer: inout ByteWriter) {
        writer.append(bigEndian: messagesMax)
        writer.append(bigEndian: storedBytesMax)
        writer.append(storedPolicy)
    }

    init(_ fields: inout FieldReader) {
        let (messages, bytes, policy) = (fields.u32(), fields.u32(), fields.u8())
        self.init(messagesMax: messages, storedBytesMax: bytes, storedPolicy: policy)
        if storedPolicy != policy { fields.fail() }
    }
}

/// The outcome of an insert for one receiver. The raw values are part of the wire format.
package enum InsertOutcome: UInt8, Sendable, CaseIterable {
    case stored = 0
    /// Stored, after older entries were dropped to make room. `InsertResult.droppedOldest` has
    /// their number.
    case storedDroppingOldest = 1
    /// The route is stale: the session does not exist or has a different incarnation. The caller
    /// removes the route.
    case noSession = 2
    case droppedFullMessages = 3
    case droppedFullBytes = 4
    /// The queue is full and the policy is `reject`.
    case rejected = 5
    /// The publisher's outbox entry with this sequence number was already inserted.
    case duplicate = 6
    /// A QoS 0 message that is not queued. It is pushed if the session is online and dropped
    /// otherwise.
    case qos0NotQueued = 7
    /// The message had expired on arrival.
    case expired = 8
    /// Stored in a queue that is nearly full. The acknowledgement to the publisher must be delayed.
    case storedCongested = 9
    /// The backlog is larger than the node's budget for queued bytes allows.
    case droppedOverBudget = 10
    /// The session may not read the message. See `ReadVerdict` for both.
    case denied = 11
    case filtered = 12
    /// The queue of a group is full, and the members that it waits for are overdue. From
    /// `ClusterVersion.retention`.
    case droppedAbandoned = 13
    /// `qos0NotQueued` without a connected subscriber, so the message is dropped. From
    /// `ClusterVersion.reportsDroppedPublishes`.
    case qos0Offline = 14

    /// The receiver's queue has the message.
    package var isStored: Bool {
        switch self {
        case .stored, .storedDroppingOldest, .storedCongested, .duplicate: true
        case .noSession, .droppedFullMessages, .droppedFullBytes, .rejected, .qos0NotQueued,
            .expired, .droppedOverBudget, .denied, .filtered, .droppedAbandoned, .qos0Offline:
            false
        }
    }
}

/// The node and node epoch that is responsible for applying an intent in dist: that of the worker
/// that changed the subscription. No other worker changes these routes until the epoch is fenced,
/// because dist may receive two changes in either order.
package struct IntentCarrier: Equatable, Sendable {
    package var node: NodeID
    package var epoch: LivenessEpoch

    package init(node: NodeID, epoch: LivenessEpoch) {
        self.node = node
        self.epoch = epoch
    }

    /// The range's home worker is responsible.
    package static let home = IntentCarrier(node: NodeID(0), epoch: LivenessEpoch(0))
    /// The same, for the intents that move a session to another mount point. Its CONNACK waits for
    /// them. From `ClusterVersion.movesMountPoints` on.
    package static let move = IntentCarrier(node: NodeID(0), epoch: LivenessEpoch(1))

    var isHomeWorker: Bool { node == NodeID(0) }

    func encode(into writer: inout ByteWriter) {
        writer.append(bigEndian: node.rawValue)
        writer.append(bigEndian: epoch.rawValue)
    }

    /// Data written before version 0.3.0 has no carrier and is read as `home`.
    init(_ fields: inout FieldReader) {
        self = .home
        guard fields.remaining > 0 else { return }
        node = NodeID(fields.u64())
        epoch = LivenessEpoch(fields.u64())
    }
}

/// Why queued messages were dropped. `InboxDroppedMessage` reports drops so that they are counted
/// by tenant and reason.
package enum InboxDropReason: UInt8, Sendable, CaseIterable {
    case messageExpired = 0
    case sessionEnded = 1
    case queueFull = 2
    /// A QoS 0 message for a session that is offline, lagging or out of credit.
    case qos0Offline = 3
    case groupEnded = 4
    /// No member of a shared group may read the message.
    case notAuthorized = 8
    /// Like `sessionEnded`, but caused by the session expiry interval.
    case sessionExpired = 5
    /// A QoS 0 message for a session whose worker cannot keep up.
    case mailboxFull = 6
    /// A warning: nothing was dropped yet, and the count is that of the queued messages.
    case queueNearlyFull = 7
    /// Nothing was dropped: the session's connection has ended with its node.
    case nodeLost = 9
    /// The session has ended earlier, and these messages of its `HandOver` belong to no group.
    case leftBySession = 10
    /// An operator has withdrawn the messages.
    case purged = 11

    /// Whether the session itself has ended, in addition to its messages being dropped.
    var endsSession: Bool {
        switch self {
        case .notAuthorized, .nodeLost, .leftBySession, .purged: false
        case .sessionEnded, .sessionExpired: true
        case .messageExpired, .queueFull, .qos0Offline, .groupEnded, .mailboxFull,
            .queueNearlyFull:
            false
        }
    }
}

/// Why a connection detaches from its session.
package enum DetachReason: UInt8, Sendable, CaseIterable, WireValue {
    /// DISCONNECT with reason 0x00: the will is deleted.
    case discardWill = 0
    /// The connection was lost, closed because of an error, or sent DISCONNECT 0x04. The will is
    /// published after its delay.
    case connectionLost = 1
    /// The will is published immediately, regardless of its delay.
    case willNow = 2
}

/// What happened to the will during a detach.
package enum WillOutcome: UInt8, Sendable, CaseIterable {
    case none = 0
    case discarded = 1
    case published = 2
    case delayed = 3
}

/// One subscription of a session. `options` is opaque to this module. It holds QoS, No Local,
/// Retain As Published and Retain Handling in the codec's layout, and `apiMark`.
package struct StoredSubscription: Equatable, Sendable {
    /// The bit of `options` that is set if the API has added the subscription. MQTT reserves it, so
    /// no client can set it. Stored from `ClusterVersion.purges` on.
    package static let apiMark: UInt8 = 0x40
    /// The bit of `options` in an intent that changes a group's route when its member moves to
    /// another mount point. MQTT reserves it too. From `ClusterVersion.movesMountPoints` on.
    package static let movedMark: UInt8 = 0x80
    /// The `options` of a route that a `HandOver` keeps. No subscription has this retain handling.
    package static var endedMark: UInt8 { 0x30 }

    package var filter: [UInt8]
    package var options: UInt8
    /// 0 if there is none.
    package var subscriptionID: UInt32

    package init(filter: [UInt8], options: UInt8, subscriptionID: UInt32 = 0) {
        self.filter = filter
        self.options = options
        self.subscriptionID = subscriptionID
    }

    package var isFromAPI: Bool { options & Self.apiMark != 0 }

    func encode(into writer: inout ByteWriter) {
        writer.append(lengthPrefixed16: filter)
        writer.append(options)
        writer.append(bigEndian: subscriptionID)
    }

    init(_ fields: inout FieldReader) {
        filter = fields.bytes16()
        options = fields.u8()
        subscriptionID = fields.u32()
    }
}

/// The will of a connection.
package struct StoredWill: Equatable, Sendable, WireRecord {
    /// Seconds between the end of the connection and the publication.
    package var delaySeconds: UInt32
    /// The message record.
    package var record: [UInt8]

    package init(delaySeconds: UInt32, record: [UInt8]) {
        self.delaySeconds = delaySeconds
        self.record = record
    }

    package static var blank: Self { Self(delaySeconds: 0, record: []) }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&delaySeconds)
        wire.bytes32(&record)
    }
}

extension OutboxSource {
    init(_ fields: inout FieldReader) {
        self.init(identity: fields.u64(), origin: fields.u64(), sequence: fields.u64())
    }
}
