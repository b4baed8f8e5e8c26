import Base
import RangeAPI
import MQTT

/// The index of one partition of a stream. The messages are only in the storage engine.
///
/// ```
///            deletedTo        first
///   ... deleted | trimmed      | readable segments ...   | open segment |
/// ```
/// Offsets begin at 1 and are consecutive, except that a recovery leaves a hole. Memory holds the
/// summary of each segment and the tags of the last two, and nothing for a key. Owned by the
/// partition's record. All but the tails, `TrimmedKeys` and `RecentTopics` is replicated, and
/// `InboxMachine+Streams` writes its rows.
final class StreamLog {
    let keyLevel: Int?
    /// Of the last `DefineStreamCommand`.
    private(set) var generation: UInt64 = 0
    private(set) var ageMax: UInt64 = 0
    private var bytesMax: UInt64 = 0
    private(set) var first: UInt64 = 1
    private var deletedTo: UInt64 = 0
    /// No trimmed message was published after this wall time.
    private(set) var trimmedWall: UInt64 = 0
    /// The earliest wall time of the messages that were trimmed under `ClusterVersion.retention`.
    private var trimmedWallMin = UInt64.max
    /// When the record of a deleted partition is removed, or 0.
    private(set) var removalTime: UInt64 = 0
    /// The sealed segments whose rows await deletion, and the others.
    private var trimmed: [StreamSegment] = []
    private(set) var sealed: [StreamSegment] = []
    private(set) var open = StreamSegment(first: 1)
    private(set) var openTags: [UInt32] = []
    /// The size of `sealed` and `open`.
    private(set) var bytes: UInt64 = 0
    /// What the tenant's account has of `bytes`.
    var chargedBytes = 0
    var tails = StreamTails()
    private var trimmedKeys = TrimmedKeys()
    private var recentTopics = RecentTopics()

    init(partition id: UnsafeRawBufferPointer) { keyLevel = StreamLayout.keyLevel(ofPartition: id) }

    var isDeleted: Bool { removalTime != 0 }
    var trimmedCount: Int { trimmed.count }
    /// See `PartitionState.earliestWall`.
    var earliestWall: UInt64 {
        sealed.reduce(min(trimmedWallMin, open.wallMin)) { min($0, $1.wallMin) }
    }

    /// The offset of the next message. After a recovery, it is above all that may have been lost.
    func end(inTerm term: UInt64) -> UInt64 {
        max(open.end, StreamOffset.first(afterRecoveries: term / ApplyPosition.termLeap))
    }

    /// Whether earlier messages are missing although none was trimmed or purged.
    var beginsAfterLoss: Bool {
        trimmedWall > 0 && deletedTo == 0 && trimmed.isEmpty
            && first == (sealed.first ?? open).first
    }

    /// Records that a recovery has lost the messages before this wall time.
    func markLoss(until wall: UInt64) { trimmedWall = max(trimmedWall, wall) }

    /// Lets any revision of the definition apply.
    func forgetGeneration() { generation = 0 }

    func define(_ command: DefineStreamCommand, at time: UInt64) {
        generation = command.generation
        ageMax = command.ageMilliseconds
        bytesMax = command.bytes
        if command.isDeletion { removalTime = time + StreamLimits.tombstoneMilliseconds }
    }

    // MARK: Appending

    /// Returns false if the bytes are not a message record.
    func add(_ record: UnsafeRawBufferPointer, at time: UInt64) -> Bool {
        guard let view = try? MessageRecordView.decode(RawSpan(_unsafeBytes: record)) else {
            return false
        }
        let topic = UnsafeRawBufferPointer(rebasing: record[view.topic.range])
        let tag = StreamLayout.tag(of: StreamLayout.key(of: topic, level: keyLevel))
        openTags.append(tag)
        recentTopics.add(topic, tag: tag, at: open.end)
        open.add(
            bytes: record.count + StreamLimits.rowBytes, at: time,
            wall: view.fields.wallTime.milliseconds)
        bytes += UInt64(record.count + StreamLimits.rowBytes)
        return true
    }

    func isOpenFull(at time: UInt64) -> Bool {
        open.count > 0
            && (open.count >= StreamLimits.segmentMessages
                || open.bytes
                    >= min(StreamLimits.segmentBytes, bytesMax / StreamLimits.segmentDivisor)
                || time >= open.firstTime + ageMax / StreamLimits.segmentDivisor)
    }

    /// The rows of the open segment's index. Each lists `tag u32 | position u16`.
    var slots: [[UInt8]] {
        var slots = [[UInt8]](repeating: [], count: StreamLimits.slots)
        for (position, tag) in openTags.enumerated() {
            withUnsafeBytes(of: (UInt64(tag) << 16 | UInt64(position)).bigEndian) {
                slots[Int(tag) % StreamLimits.slots] += $0[2...]
            }
        }
        return slots
    }

    /// Begins a new open segment.
    func seal(continuingAt offset: UInt64) {
        if open.count > 0 { trimmedKeys.add(openTags, at: open.offsets) }
        if open.count > 0 { sealed.append(open) } else if first == open.first { first = offset }
        tails.sealedTags = offset == open.end ? openTags : []
        open = StreamSegment(first: offset)
        openTags = []
    }

    // MARK: Trimming

    /// Trims the oldest segments while they are too old, or the others still have `bytesMax`.
    func trim(at time: UInt64, in version: ClusterVersion) {
        while let oldest = sealed.first,
            oldest.end <= first || oldest.lastTime + ageMax <= time
                || bytes - oldest.bytes >= bytesMax
        {
            trimmed.append(sealed.removeFirst())
            invariant(oldest.bytes <= bytes, "a segment has \(oldest.bytes) of \(bytes) bytes")
            bytes -= oldest.bytes
            first = max(first, sealed.first?.first ?? open.first)
            trimmedWall = max(trimmedWall, oldest.wallMax)
            if version.tracksStreamWallTimes {
                trimmedWallMin = min(trimmedWallMin, oldest.wallMin)
            }
        }
        trimmedKeys.trim(before: first)
    }

    /// Whether it is certain that no message that the query wants was trimmed.
    func hasKeptAll(for query: StreamRead) -> Bool {
        let offset = query.offset
        guard offset < first, first <= open.first,
            StreamOffset.recoveries(before: offset) == StreamOffset.recoveries(before: first)
        else { return false }
        if let tag = query.tag, !trimmedKeys.mayHave(tag, in: offset..<first) { return true }
        return !recentTopics.mayMatch(query.filter, tag: query.tag, from: offset)
    }

    func purge(before offset: UInt64, wall: UInt64) {
        guard offset > first else { return }
        let latest = sealed.reduce(open.wallMax) { max($0, $1.wallMax) }
        first = min(offset, open.end)
        trimmedWall = max(trimmedWall, min(wall, latest))
    }

    /// Marks a readable message of a sealed segment as erased, and returns the segment's index.
    func erase(_ offset: UInt64) -> Int? {
        let index = sealed.indices.partitionPoint { sealed[$0].end > offset }
        guard offset >= first, index < sealed.count, sealed[index].first <= offset,
            sealed[index].erase(offset)
        else { return nil }
        return index
    }

    /// The offset after the newest erased message, or 0.
    var erasedEnd: UInt64 { sealed.reduce(0) { max($0, $1.erasedEnd) } }

    /// The oldest offset whose row is not deleted yet, if the deletion of segments is under way.
    var deletingAt: UInt64? { trimmed.first.map { max(deletedTo, $0.first) } }

    /// The next messages to delete, and their segment if they are its last.
    func takeTrimmed(atMost count: UInt64) -> (offsets: Range<UInt64>, finished: StreamSegment?)? {
        guard let oldest = trimmed.first else { return nil }
        let start = max(deletedTo, oldest.first)
        invariant(start <= oldest.end, "deletion is at \(start), past a segment to \(oldest.end)")
        deletedTo = min(start + count, oldest.end)
        return (start..<deletedTo, deletedTo == oldest.end ? trimmed.removeFirst() : nil)
    }

    /// When there is next something to trim or delete.
    var due: UInt64 {
        if !trimmed.isEmpty { return 1 }
        if isDeleted { return removalTime }
        let oldest = sealed.first ?? open
        return oldest.count == 0 ? .max : oldest.lastTime + ageMax
    }

    // MARK: Rows

    func encodeHead(into writer: inout ByteWriter) {
        for field in [
            generation, ageMax, bytesMax, first, deletedTo, trimmedWall, removalTime, open.first,
        ] {
            writer.append(bigEndian: field)
        }
        if trimmedWallMin != .max { writer.append(bigEndian: trimmedWallMin) }
    }

    func loadHead(_ row: inout FieldReader) {
        generation = row.u64()
        ageMax = row.u64()
        bytesMax = row.u64()
        first = row.u64()
        deletedTo = row.u64()
        trimmedWall = row.u64()
        removalTime = row.u64()
        open.first = row.u64()
        if row.remaining > 0 { trimmedWallMin = row.u64() }
    }

    func load(_ segment: StreamSegment) {
        guard segment.end > first else { return trimmed.append(segment) }
        sealed.append(segment)
        bytes += segment.bytes
    }
}
