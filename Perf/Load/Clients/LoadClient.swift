import Base
import EventLoops
import MQTT

/// One client, stored as a plain record in its loop's array.
///
/// ```
///  idle -> opening -> (upgrading) -> greeting -> (subscribing) -> ready -> (silent) -> idle
/// ```
struct LoadClient {
    var connection = ConnectionID.none
    /// When the current phase began. Used for the connection setup latencies.
    var since: UInt64 = 0
    /// Index in its group.
    var index: Int32
    var group: Int16
    var phase = Phase.idle
    var attempts: UInt8 = 0
    /// The number of times that the client became ready or failed to. Each time it moves on to the
    /// next broker address.
    var openings: UInt8 = 0
    /// Whether all of the client's filters were acknowledged in this run, so that a persistent
    /// session still has them.
    var hasSubscribed = false
    var usesFrames = false
    /// In a scenario: whether the client is meant to be connected, is counted as pending, reads
    /// nothing, and disconnects once it is ready.
    var isWanted = false
    var isPending = false
    var isStalled = false
    var isVisiting = false
    /// Whether a stage ended its failing attempts to connect. It counts as absent until it returns.
    var hasGivenUp = false
    /// Whether it returns only to empty its queue: see `Scenario.scaledDownGroups`. No stage has
    /// asked for that, so thresholds ignore its connection, and its messages count as excused.
    var isRecalled = false
    /// See `LoadWorker+PerMessage`. `hasPublished` concerns the present connection.
    var connectsPerMessage = false
    var hasPublished = false
    /// The number of outstanding SUBACKs.
    var awaited: Int32 = 0
    /// The index of the client's first publisher, or -1.
    var publisher: Int32 = -1
    /// The index of the client's first tracker, or -1.
    var tracker: Int32 = -1
    var receivedIDs = PacketIDBits()
    var frames = ServerFrameWindow()

    enum Phase: UInt8 {
        case idle
        case opening
        case upgrading
        case handshake
        case subscribing
        case ready
        /// The connection is open, but the client sends nothing more on it.
        case silent
        /// The generator has started to close the connection.
        case closing
    }
}

/// The state of one kind of message of one client, stored separately from its `LoadClient` record.
struct Publisher {
    var client: Int32
    /// The group that says what it publishes. See `ClientGroup.owner`.
    var group: Int16
    /// The index of the client's next publisher, or -1.
    var next: Int32 = -1
    /// The publisher's position among all publishers of its group. Determines its intended send
    /// times.
    var ordinal: Int32
    var stream: UInt32
    /// The sequence number of the stream's next message, and that of the first message of this
    /// round.
    var sequence: UInt32 = 0
    var roundBase: UInt32 = 0
    /// The number of messages sent without payload, which are not checked.
    var uncounted: UInt32 = 0
    /// The number of messages that are due (open loop) or may be sent (closed loop).
    var due: UInt32 = 0
    var isActive = false
    /// The offset of the constant part of its packets in the loop's templates; -1 if each packet is
    /// encoded from scratch.
    var template: Int32 = -1
    var packetSize: Int32 = 0
    var packetIDOffset: Int32 = 0
    var payloadOffset: Int32 = 0
    var topicEnd: Int32 = 0
    var window = PacketIDWindow()
    /// For QoS 0 with a lag limit: the messages written off when the window was last reset, and the
    /// received count and time of the last progress.
    var lagBase: UInt32 = 0
    var lagSeen: UInt32 = 0
    var lagTime: UInt64 = 0

    /// The messages that need no further response. MQTT answers in order, so they are the first.
    var answeredCount: UInt32 { sequence &- UInt32(window.inFlight) }
}
