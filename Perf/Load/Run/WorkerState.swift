import Base
import EventLoops
import MQTT

/// All mutable state of a loop's clients, apart from the per-client records. It is kept behind a
/// pointer to avoid run-time exclusivity checks (see `LoopState` in EventLoops).
struct WorkerState: ~Copyable {
    var counters = LoadCounters()
    var random: SeededRandom
    /// A buffer for encoding packets that have no template.
    var scratch = ByteWriter(capacity: 4096)
    /// The acknowledgements for the input that is being handled. They are sent together.
    var responses = ByteWriter(capacity: 4096)
    var latency = LatencyHistogram()
    /// Latencies since the last sample.
    var interval = LatencyHistogram(.two)
    var intervalAcknowledgement = LatencyHistogram(.two)
    var acknowledgement = LatencyHistogram()
    var sendDelay = LatencyHistogram()
    var opening = LatencyHistogram(.two)
    var connack = LatencyHistogram(.two)
    var suback = LatencyHistogram(.two)
    /// Latencies are recorded for messages whose intended time is in this interval.
    var measureFrom = UInt64.max
    var measureUntil = UInt64.max
    /// Publishers that may have something to send.
    var active = PublisherList()
    var pumping = PublisherList()
    /// The number of connections being set up, until CONNACK and SUBACK.
    var openingCount = 0
    /// A bit mask of the loops to notify because their publishers wait for messages that arrived
    /// here in this turn.
    var loopsToNotify: UInt64 = 0
    var commandsSeen = 0
    var readingUntil = Instant.zero
    /// By stream, the messages that the broker has refused.
    var refused: [Int: [UInt32]] = [:]
    /// By client, the large message that it is receiving.
    var downloads: [Int: Download] = [:]
    var lateResponses: [Int: LateResponses] = [:]
    /// By group, the rates before the current one.
    var earlierPaces: [Int: [Pace]] = [:]
    var stages = StageTallies()
    /// By client, the TLS ticket for its next connection. Empty without `resumesTLS`.
    var tickets: [Int: TLSTicket] = [:]
    var isFinishing = false
    var finishBy = Instant.distantFuture

    init(seed: UInt64) { random = SeededRandom(seed: seed) }
}

/// A list of publishers to service. A flag in each record prevents duplicates, so the number of
/// publishers bounds the list.
struct PublisherList: ~Copyable {
    private var base: UnsafeMutablePointer<Int32>
    private var capacity = 64
    private(set) var count = 0

    init() { base = .allocate(capacity: capacity) }

    deinit { base.deallocate() }

    subscript(position: Int) -> Int32 { base[position] }

    mutating func append(_ index: Int32) {
        if count == capacity {
            let larger = UnsafeMutablePointer<Int32>.allocate(capacity: capacity * 2)
            larger.update(from: base, count: count)
            base.deallocate()
            base = larger
            capacity *= 2
        }
        base[count] = index
        count += 1
    }

    mutating func removeAll() { count = 0 }
}

/// One loop's part of a client group: the location of its records, and the progress of connecting
/// and publishing.
struct GroupState {
    /// The total number of clients in the group. This loop's clients are `clientBase ..< clientBase
    /// + clientCount`.
    var total: Int32
    var clientBase: Int32
    var clientCount: Int32
    /// The index of the group's first publisher, or -1. Either every client publishes or none does.
    var publisherBase: Int32 = -1
    /// It equals `clientCount`, except that a kind of message has no clients of its own.
    var publisherCount: Int32 = 0
    var checks = StreamCheck()

    // Connecting: the next client to open, and when the group's first client is due.
    var openNext: Int32
    var openStart: UInt64 = 0
    var openStep = 0.0
    /// Whether clients connect with a clean start in order to delete their persistent sessions.
    var forgets = false
    var acknowledges = true
    var respondsLate = false
    var decodeOptions = DecodeOptions.client(.v311)
    var hasNotedTLS = false

    // Keep-alives: the next client to ping, and when it is due.
    var pingNext: Int32 = 0
    var pingDue: UInt64 = 0

    // Publishing: values from the plan and the state of the current round.
    var qos = QoS.atMostOnce
    var retain = false
    var payloadBytes: Int32 = 0
    var topicsEach: UInt32 = 1
    var windowMax: Int32 = 0
    var lag: UInt32 = 0
    var copies: UInt32 = 1
    var isEmpty = false
    var firstStream: UInt32 = 0
    /// The maximum number of bytes that one publisher writes in a turn.
    var batchBytes: Int32 = 0
    var isPublishing = false
    /// Whether publishing is open loop. The next message then belongs to publisher `member` in pass
    /// `cycle` over all publishers.
    var isPaced = false
    var pace = Pace()
    var cycle: UInt32 = 0
    var member: Int32 = 0
    var countMax = UInt32.max

    var withoutPayload: GroupState {
        var group = self
        group.payloadBytes = 0
        return group
    }

    /// The position of a publisher's message among those of the group. `count` is the message's
    /// number within the round.
    func position(_ count: UInt32, _ ordinal: Int32) -> Double {
        Double(count) * Double(total) + Double(ordinal)
    }
}

/// The intended send times of a group's messages, from the one at position `origin` on.
struct Pace {
    var start: UInt64 = 0
    /// Nanoseconds between two messages.
    var step = 0.0
    var origin = 0.0

    func time(of position: Double) -> UInt64 {
        start &+ UInt64(min(max(position - origin, 0) * step, 1e18))
    }
}

/// How a group's clients are checked: a `StreamExpectation` with its associated values flattened
/// into fields.
package struct StreamCheck {
    enum Kind: UInt8 {
        case anything
        case own
        case every
        case dealt
        case shared
    }

    var kind = Kind.anything
    var ignoresOrder = false
    var first: UInt32 = 0
    var streams: UInt32 = 0
    var among: UInt32 = 1
    /// For a shared group: the index of stream 0's tracker, and the last message that each client
    /// has seen from each stream.
    var sharedBase: Int32 = -1
    var lastSeen: UnsafeMutablePointer<UInt32>?

    init() {}

    package init(_ group: ClientGroup) {
        ignoresOrder = group.ignoresOrder
        switch group.expectation {
        case .anything: break
        case .own(let first):
            kind = .own
            self.first = UInt32(first)
        case .every(let first, let streams):
            kind = .every
            self.first = UInt32(first)
            self.streams = UInt32(streams)
        case .dealt(let first, let streams, let among):
            kind = .dealt
            self.first = UInt32(first)
            self.streams = UInt32(streams)
            self.among = UInt32(among)
        case .shared(let first, let streams):
            kind = .shared
            self.first = UInt32(first)
            self.streams = UInt32(streams)
        }
    }

    /// The number of trackers that the client with this index needs for itself.
    package func trackerCount(index: Int) -> Int {
        switch kind {
        case .anything, .shared: 0
        case .own: 1
        case .every: Int(streams)
        case .dealt:
            index % Int(among) < Int(streams)
                ? (Int(streams) - index % Int(among) + Int(among) - 1) / Int(among) : 0
        }
    }

    /// The position of a stream's tracker among the client's trackers, or nil if the client must
    /// not receive the stream.
    package func position(_ stream: UInt32, index: UInt32) -> UInt32? {
        // A stream below `first` wraps around to an offset far beyond the last stream.
        let offset = stream &- first
        switch kind {
        case .anything: return nil
        case .own: return offset == index ? 0 : nil
        case .every, .shared: return offset < streams ? offset : nil
        case .dealt:
            return offset < streams && offset % among == index % among ? offset / among : nil
        }
    }

    /// The stream of a client's tracker.
    package func stream(position: Int, index: Int) -> Int {
        switch kind {
        case .anything, .every, .shared: Int(first) + position
        case .own: Int(first) + index
        case .dealt: Int(first) + position * Int(among) + index % Int(among)
        }
    }
}
