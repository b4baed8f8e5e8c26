import Dist
import MQTT

/// PUBLISH packets of one read, one after the other, that differ in packet id and payload alone.
///
/// What was found out about the first of them holds for the others: that its topic is well formed
/// and allowed, and to whom it goes. A run ends with the read, or with a packet that may change the
/// client's rights; routes have a stamp of their own.
struct RepeatedPublishCache {
    /// The first packet; its ranges lie in the buffer being read.
    private(set) var first = PublishPacket.none
    private(set) var isOpen = false
    /// Whether packets that follow may be copied to their receivers together: false as soon as one
    /// receiver needs a packet of its own.
    var isCopied = true
    /// Of the packets that follow, how many go to the same member of a group; 0: not asked yet.
    var portion = 0
    /// Whom the packets go to, valid while the route cache stands at `changes`.
    private(set) var plan: RoutePlan?
    private(set) var changes: UInt64 = 0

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
    }
}

/// A packet in the input that others like it may follow.
struct PublishBatchStart {
    let header: FixedHeader
    /// Where the packet begins.
    let offset: Int
    /// Bytes of a packet that the client may send.
    let packetSizeMax: Int
    /// `deliveriesCaused` at which the connection has had its part of the turn.
    let yieldsAt: UInt64
}

/// PUBLISH packets that stand one behind the other in a read, like the first of a run.
struct PublishBatch {
    var count = 0
    /// Behind the last of them.
    var end: Int
    /// Bytes of the largest.
    var packetSize = 0
}

/// What receivers allow for packets that are copied to all of them.
struct CopyTerms {
    /// Packets that every receiver's window has room for.
    var count = Int.max
    /// Bytes of a packet that each of them takes.
    var packetSize = Int.max
}

/// Where the packet ids of a burst stand, counted from its first byte. Owned by a worker and used
/// for one burst at a time.
struct PacketIDOffsets: ~Copyable {
    /// Packets of QoS 1 and 2 in one burst.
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

/// The packet that a message came in, where it can go out as it is: nothing in it is for the server
/// alone. For receivers of its version and QoS its bytes are copied, with their own packet id.
struct OriginalFrame {
    var bytes = UnsafeRawBufferPointer(start: nil, count: 0)
    /// Of `FrameCache`; -1 if there is none.
    var variant = -1
    var packetIDOffset = 0

    static var none: OriginalFrame { OriginalFrame() }
}
