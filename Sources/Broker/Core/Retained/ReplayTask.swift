import Base
import Inbox
import MQTT
import Policy
import Retain

/// The replay of retained messages to a new subscription, page by page.
final class ReplayTask {
    let session: SessionRef
    let filter: [UInt8]
    let maximumQoS: QoS
    let isWildcard: Bool
    let subscriptionID: UInt32
    /// The message time of the SUBACK.
    private let startedAt: WallTime
    /// The position of the next page. A wildcard filter queries every range in turn. An exact
    /// filter queries only the range of its topic.
    var position = RetainPosition()
    /// The key of the next range whose version must be queried before the replay waits for its
    /// client. Nil if no version query is needed.
    var survey: [UInt8]?
    /// The version of each range when the replay began, by the range's first key, in key order.
    private var snapshots: [(key: [UInt8], version: UInt64)] = []
    /// The number of messages that the tenant's limit still allows.
    var left: Int
    var sent = 0
    /// The maximum number of messages that the page in flight can return.
    var asked = 0
    /// The share of `RetainedReplayer.pageQueries` that the page in flight holds. While the replay
    /// waits for that, its share of `WorkerServices.subscribing`.
    var charge = WindowCharge.none
    /// Whether the last query failed and the failure has been reported.
    var isFailing = false
    private var hasAllVersions = false
    var hasEnded = false
    /// How often a page has waited for a live copy, up to `WorkerLimits.liveCopyWaitsMax`.
    private var liveCopyWaits: UInt8 = 0
    /// The replay's position among the active ones of its session. Set by `ReplayTable`.
    var slot: Int32 = 0
    /// Whether the subscription has the prefix `$exclusive/`, which `filter` lacks.
    var isExclusive = false
    /// Whether the session's inbox has it as an `UnfinishedReplay`.
    var isKept = false
    /// Set when the filter is unsubscribed or subscribed to again. This replay then sends nothing
    /// more.
    var isCancelled = false
    /// The `SubscriptionStart.filterTag` if the subscription is new, and otherwise 0.
    var filterTag: UInt32 = 0
    /// The number of messages that are being inserted into the session's own inbox.
    var inserting = 0
    /// The SUBSCRIBE that started the replay, for as long as the replay keeps the connection's
    /// input paused.
    var holder: SubscribeTask?

    init(
        session: SessionRef, filter: [UInt8], maximumQoS: QoS, subscriptionID: UInt32, left: Int,
        now: WallTime
    ) {
        startedAt = now
        self.session = session
        self.filter = filter
        self.maximumQoS = maximumQoS
        self.subscriptionID = subscriptionID
        self.left = left
        isWildcard = Self.hasWildcard(filter)
    }

    static func hasWildcard(_ filter: [UInt8]) -> Bool {
        filter.contains { $0 == UInt8(ascii: "+") || $0 == UInt8(ascii: "#") }
    }

    static func namesOneTopic(_ filter: [UInt8]) -> Bool {
        !hasWildcard(filter) && !SharedName.hasPrefix(filter)
    }

    /// Identifies the next page in `PageSizes`. The ranges of one filter differ in what they hold.
    func sizeKey(_ tenant: TenantSlot, _ hash: TableHash) -> UInt64 {
        let range = position.key.withUnsafeBytes { hash.hash($0, salt: UInt64(tenant.index)) }
        return filter.withUnsafeBytes { hash.hash($0, salt: range) }
    }

    /// Moves past a page, as `RetainPosition.advance` does. Returns false if no page follows.
    func advance(to cursor: [UInt8]?, rangeEnd: [UInt8]?) -> Bool {
        left > 0 && position.advance(to: cursor, rangeEnd: isWildcard ? rangeEnd : nil)
    }

    // MARK: Boundary between replay and live delivery

    /// Returns the newest version to replay from the current range, whose latest version is now
    /// `version`. Messages retained later are delivered live, because the route was in effect
    /// before the first range was queried.
    func snapshot(_ version: UInt64) -> UInt64 {
        let key = position.key
        if let known = snapshots.last(where: {
            hasAllVersions ? !key.lexicographicallyPrecedes($0.key) : $0.key == key
        }) {
            return known.version
        }
        snapshots.append((key, version))
        return version
    }

    /// Whether a message from that time came after the SUBACK, and its live copy may be on its way.
    /// Clocks differ between nodes, so this is a reason to wait for the copy, not to rely on it.
    func expectsLiveCopy(from time: WallTime, now: WallTime) -> Bool {
        guard time >= startedAt, now > startedAt else { return false }
        // After an election, a message is already old when it is committed.
        return now.lead(over: time).magnitude < WorkerLimits.liveCopyMilliseconds
            || time < now && liveCopyWaits < WorkerLimits.liveCopyWaitsMax
    }

    func recordLiveCopyWait() {
        if liveCopyWaits < WorkerLimits.liveCopyWaitsMax { liveCopyWaits += 1 }
    }

    /// The start of the subscription, for a message that is replayed now.
    func subscriptionStart(now: WallTime) -> SubscriptionStart {
        guard filterTag != 0 else { return .unknown }
        // What the first range had in the SUBACK's millisecond precedes the SUBACK, even if a
        // publisher's clock says otherwise.
        let isReadAtOnce = now == startedAt && snapshots.count == 1
        let lead = isReadAtOnce ? WorkerLimits.messageClockErrorMilliseconds : 0
        return SubscriptionStart(
            time: startedAt.shifted(byMilliseconds: lead), filterTag: filterTag)
    }

    /// Starts querying the versions of the remaining ranges, which must be known before the replay
    /// waits for its client. Starts at the current range if that has not responded yet, otherwise
    /// at the next one. Returns false if all versions are known.
    func beginVersionScan() -> Bool {
        guard !hasAllVersions else { return false }
        survey = snapshots.last?.key == position.key ? position.nextKey : position.key
        return survey != nil
    }

    func recordRangeVersion(_ version: UInt64, next: [UInt8]?) {
        guard let key = survey else { return }
        snapshots.append((key, version))
        survey = next
        hasAllVersions = next == nil
    }
}

/// ```
///   progress: QoS u8 | subscription ID u32 | left u32 | has all versions u8 | position s32
///             then for each known range: key s32 | version u64
/// ```
extension ReplayTask {
    var unfinished: UnfinishedReplay {
        var writer = ByteWriter(capacity: 64)
        writer.append(maximumQoS.rawValue)
        writer.append(bigEndian: subscriptionID)
        writer.append(bigEndian: UInt32(clamping: left))
        writer.append(UInt8(hasAllVersions ? 1 : 0))
        position.encoded.withRawSpan { writer.append(lengthPrefixed32: $0) }
        for (key, version) in snapshots {
            key.withRawSpan { writer.append(lengthPrefixed32: $0) }
            writer.append(bigEndian: version)
        }
        return UnfinishedReplay(
            filter: (isExclusive ? Array("$exclusive/".utf8) : []) + filter, progress: writer.array)
    }

    convenience init(_ replay: UnfinishedReplay, session: SessionRef, now: WallTime)
        throws(ByteShortage)
    {
        let progress = replay.progress
        let bytes = progress.span.bytes
        var reader = ByteReader(bytes)
        self.init(
            session: session, filter: SharedName(replay.filter)?.filter ?? replay.filter,
            maximumQoS: QoS(rawValue: try reader.readUInt8(bytes)) ?? .atLeastOnce,
            subscriptionID: try reader.readUInt32(bytes), left: Int(try reader.readUInt32(bytes)),
            now: now)
        isExclusive = filter != replay.filter
        isKept = true
        hasAllVersions = try reader.readUInt8(bytes) != 0
        position =
            RetainPosition(bytes.extracting(try reader.takeLengthPrefixed32(bytes).range))
            ?? position
        while !reader.isAtEnd {
            let key = bytes.array(try reader.takeLengthPrefixed32(bytes))
            snapshots.append((key, try reader.readUInt64(bytes)))
        }
    }
}

/// A retained message that is being inserted into a persistent session's queue.
struct ReplayedCopy {
    let task: ReplayTask
    /// The topic's hash.
    let topic: UInt64
    /// The size of the record in bytes.
    let size: Int
    let qos: QoS
    /// The queue, which gets the message even if its connection ends first.
    let tenant: TenantSlot
    let clientID: [UInt8]
    let incarnation: UInt64
}

/// The number and total size of the messages in one page of a replay.
struct ReplayPage {
    var messages = 0
    var bytes = 0
}

/// A retained message that was delivered live to a session during a replay.
struct LiveRetainedVersion {
    var version: UInt64
    var qos: UInt8
}
