import Dist
import MQTT

/// Caches the checks and the route plan for consecutive PUBLISH packets in one read that differ
/// only in packet ID and payload.
///
/// The results for the first packet also apply to the others: its topic is valid, it is authorized,
/// and it has these receivers. The cache is invalidated at the end of the read, or by a packet that
/// may change the client's permissions. The route plan is validated separately, by `changes`.
struct RepeatedPublishCache {
    /// The first packet. Its byte ranges refer to the buffer being read.
    private(set) var first = PublishPacket.none
    private(set) var isOpen = false
    /// Whether the following packets may be copied to their receivers as a batch. Becomes false as
    /// soon as one receiver needs its own encoding.
    var isCopied = true
    /// How many of the following packets go to the same member of a shared group; 0 if not
    /// determined yet.
    var portion = 0
    /// The receivers of the packets. Valid while the route cache's change counter equals `changes`.
    private(set) var plan: RoutePlan?
    private(set) var changes: UInt64 = 0
    /// Whether a batch may continue with other topics. True if the last two lookups found the same
    /// receivers, so that topics with different receivers cause no failed attempts.
    private(set) var mixesTopics = false
    /// The fingerprint of the last plan, which may belong to an earlier read.
    private var fingerprint: UInt32 = 0

    @inline(__always)
    mutating func begin(_ packet: PublishPacket) {
        first = packet
        isOpen = true
        isCopied = true
        portion = 0
        plan = nil
    }

    @inline(__always)
    mutating func end() { isOpen = false }

    mutating func remember(_ plan: RoutePlan, at changes: UInt64) {
        self.plan = plan
        self.changes = changes
        mixesTopics = plan.fingerprint == fingerprint
        fingerprint = plan.fingerprint
    }
}

/// A packet in the input that may start a batch of publishes.
struct PublishBatchStart {
    let header: FixedHeader
    /// The offset at which the packet begins.
    let offset: Int
    /// The largest packet that the client may send, in bytes.
    let packetSizeMax: Int
    /// The value of `deliveriesCaused` at which the connection has used up its quota for the turn.
    let yieldsAt: UInt64
}

/// Consecutive PUBLISH packets in one read that differ from the cached first packet only in packet
/// ID and payload, or also in a topic that has the same receivers.
struct PublishBatch {
    var count = 0
    /// The offset just past the last packet.
    var end: Int
    /// The size of the largest packet in bytes.
    var packetSize = 0
}

/// The limits that receivers impose on a batch of packets that is copied to all of them.
struct BatchCopyLimits {
    /// The number of packets that fit in every receiver's window.
    var count = Int.max
    /// The largest packet that every receiver accepts, in bytes.
    var packetSize = Int.max
}

/// The offsets of the packet IDs in a publish batch, relative to its first byte. Owned by one
/// worker and used for one batch at a time.
struct PacketIDOffsets: ~Copyable {
    /// The maximum number of QoS 1 or 2 packets in one batch.
    static let countMax = 512

    private let positions: UnsafeMutablePointer<UInt32>

    init() { positions = .allocate(capacity: Self.countMax) }

    deinit { positions.deallocate() }

    subscript(number: Int) -> Int {
        @inline(__always)
        get { Int(positions[number]) }
        @inline(__always)
        nonmutating set { positions[number] = UInt32(truncatingIfNeeded: newValue) }
    }
}

/// The packet in which a message arrived, if it contains nothing meant only for the server and so
/// can be forwarded unchanged. Receivers with the same protocol version and QoS get a copy with
/// their own packet ID.
struct OriginalFrame {
    var bytes = UnsafeRawBufferPointer(start: nil, count: 0)
    /// The packet's `FrameCache` variant, or -1 if there is no such packet.
    var variant = -1
    var packetIDOffset = 0

    static var none: OriginalFrame { OriginalFrame() }
}
