import Base
import KV

/// How a result or an answer ended. Numbers are part of the wire format.
package enum InboxStatus: UInt8, Sendable, CaseIterable {
    case ok = 0
    /// The bytes could not be understood; nothing was changed.
    case malformed = 1
    /// The owner epoch is not the session's: another connection has taken the client id.
    case staleOwner = 2
    /// There is no such session (or no longer this incarnation of it).
    case noSession = 3
    /// A limit that came with the command is reached.
    case quotaExceeded = 4
    /// The client id is bound to another principal.
    case notAuthorised = 5
    /// A newer claimant took the place in the line, or the line is full.
    case superseded = 6
    /// The same connection asked again; only its last question is answered.
    case repeated = 7
    /// This replica does not lead, so it decides no ownership.
    case notLeader = 8
    /// The packet id is recorded already, or the idempotency key is known: nothing was added.
    case duplicate = 9
    /// Stored, but the outbox is half full: the publisher is better answered a little later.
    case crowded = 10
}

/// What becomes of a message that finds the queue full.
package enum QueuePolicy: UInt8, Sendable, CaseIterable {
    case dropOldest = 0
    case dropNewest = 1
    /// Like `dropNewest`, and the publisher is to be told.
    case reject = 2
    /// Publishers are slowed while a subscriber is connected; otherwise like `dropNewest`.
    case backpressure = 3
    /// Like `dropNewest`, and a connected subscriber is disconnected.
    case disconnect = 4
}

/// Bounds of one session's queue, from the tenant's settings.
package struct QueueLimits: Equatable, Sendable {
    package var messagesMax: UInt32
    /// Above 4 GiB, a multiple of 4 KiB.
    package var bytesMax: UInt64 { UInt64(storedBytesMax) << (countsBlocks ? Self.blockShift : 0) }
    package var policy: QueuePolicy
    /// What a full queue does for QoS 0, which has a bound of its own of as many messages.
    package var dropsOldestQoS0: Bool
    /// `bytesMax` in bytes, or in blocks of 4 KiB if `countsBlocks`.
    private(set) var storedBytesMax: UInt32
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
    init(messagesMax: UInt32, storedBytesMax: UInt32, storedPolicy: UInt8) {
        self.messagesMax = messagesMax
        self.storedBytesMax = storedBytesMax
        countsBlocks = storedPolicy & Self.blocksBit != 0
        dropsOldestQoS0 = storedPolicy & Self.qos0Bit != 0
        policy =
            QueuePolicy(rawValue: storedPolicy & ~(Self.qos0Bit | Self.blocksBit)) ?? .dropOldest
    }

    /// The limits of a shared group's queue. It never drops its oldest messages: a message that
    /// a member returns must not drive out those that other members are to get.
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

/// What became of one receiver of an inserted message. Numbers are part of the wire format.
package enum InsertOutcome: UInt8, Sendable, CaseIterable {
    case stored = 0
    /// Stored, and older entries were dropped to make room; how many is in the result's list.
    case storedDroppingOldest = 1
    /// The route is stale: no such session or another incarnation. The caller removes the route.
    case noSession = 2
    case droppedFullMessages = 3
    case droppedFullBytes = 4
    /// The queue is full and the policy is `reject`.
    case rejected = 5
    /// The publisher's outbox sequence was inserted before.
    case duplicate = 6
    /// QoS 0 that is not to be queued: pushed if the session is online, dropped otherwise.
    case qos0NotQueued = 7
    /// The message had expired on arrival.
    case expired = 8
    /// Stored in a queue that is nearly full: the publisher's acknowledgement is to be delayed.
    case storedCongested = 9
    /// The backlog is larger than the node's budget for queued bytes allows.
    case droppedOverBudget = 10

    /// The receiver's queue has the message.
    package var isStored: Bool {
        switch self {
        case .stored, .storedDroppingOldest, .storedCongested, .duplicate: true
        case .noSession, .droppedFullMessages, .droppedFullBytes, .rejected, .qos0NotQueued,
            .expired, .droppedOverBudget:
            false
        }
    }
}

/// The life of a node whose worker changes the routes of a subscription that it has changed: nobody
/// else does, since dist may get two changes in any order, until that life is over.
package struct IntentCarrier: Equatable, Sendable {
    package var node: NodeID
    package var epoch: LivenessEpoch

    package init(node: NodeID, epoch: LivenessEpoch) {
        self.node = node
        self.epoch = epoch
    }

    /// The home worker of the range is asked.
    package static let home = IntentCarrier(node: NodeID(0), epoch: LivenessEpoch(0))

    func encode(into writer: inout ByteWriter) {
        writer.append(bigEndian: node.rawValue)
        writer.append(bigEndian: epoch.rawValue)
    }

    /// Absent before 0.3.0.
    init(_ fields: inout FieldReader) {
        self = .home
        guard fields.remaining > 0 else { return }
        node = NodeID(fields.u64())
        epoch = LivenessEpoch(fields.u64())
    }
}

/// Why queued messages were dropped, counted by tenant and reason by `InboxDroppedMessage`.
package enum InboxDropReason: UInt8, Sendable, CaseIterable {
    case messageExpired = 0
    case sessionEnded = 1
    case queueFull = 2
    /// QoS 0 for a session that is offline, behind or out of credit.
    case qos0Offline = 3
    case groupEnded = 4
    /// As `sessionEnded`, because its expiry interval had passed.
    case sessionExpired = 5
    /// QoS 0 for a session whose worker does not keep up.
    case mailboxFull = 6

    /// The whole session is gone, not only what waited in it.
    var endsSession: Bool {
        switch self {
        case .sessionEnded, .sessionExpired: true
        case .messageExpired, .queueFull, .qos0Offline, .groupEnded, .mailboxFull: false
        }
    }
}

/// Why a connection leaves its session.
package enum DetachReason: UInt8, Sendable, CaseIterable {
    /// DISCONNECT with reason 0x00: the will is deleted.
    case discardWill = 0
    /// The connection was lost or closed for an error, or DISCONNECT 0x04: the will is published
    /// after its delay.
    case connectionLost = 1
    /// The will is published at once, whatever its delay.
    case willNow = 2
}

/// What became of the will at a detach.
package enum WillOutcome: UInt8, Sendable, CaseIterable {
    case none = 0
    case discarded = 1
    case published = 2
    case delayed = 3
}

/// One subscription of a session. `options` is opaque here (QoS, no local, retain as published,
/// retain handling, in the codec's layout).
package struct StoredSubscription: Equatable, Sendable {
    package var filter: [UInt8]
    package var options: UInt8
    /// 0 if there is none.
    package var subscriptionID: UInt32

    package init(filter: [UInt8], options: UInt8, subscriptionID: UInt32 = 0) {
        self.filter = filter
        self.options = options
        self.subscriptionID = subscriptionID
    }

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
package struct StoredWill: Equatable, Sendable {
    /// Seconds between the end of the connection and the publication.
    package var delaySeconds: UInt32
    /// The message record.
    package var record: [UInt8]

    package init(delaySeconds: UInt32, record: [UInt8]) {
        self.delaySeconds = delaySeconds
        self.record = record
    }
}

extension OutboxSource {
    init(_ fields: inout FieldReader) {
        self.init(identity: fields.u64(), origin: fields.u64(), sequence: fields.u64())
    }
}
