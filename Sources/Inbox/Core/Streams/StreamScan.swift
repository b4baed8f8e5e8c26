import Base
import RangeAPI
import MQTT

/// Serves one `StreamRead`: chooses the rows to read, and builds the page from them.
///
/// ```
///   with a tag:  index rows of 1, 4, 16, ... segments -> the messages that they list
///   without:     consecutive messages of one segment
/// ```
/// It works on a copy of the summaries, so later changes of the log do not affect it. A page never
/// spans a gap. Owned by its `PendingRead`.
final class StreamScan {
    enum Step {
        case readSlots(segments: [UInt64], slot: UInt8)
        case readMessages([UInt64])
    }

    /// A page searches about this many segments at most, so a query for an absent key ends soon.
    private static var segmentsMax: Int { 256 }

    let query: StreamRead
    let ticket: QueryTicket
    private let ageMax: UInt64
    /// The offsets that remain to be examined, and their segments in the order of reading.
    private var span: Range<UInt64>
    private var segments: ArraySlice<StreamSegment> = []
    /// The wanted offsets of the open segment, if it is among `segments` and the query has a tag.
    private var openMatches: (first: UInt64, offsets: [UInt64])?
    private var hasGap = false
    private var erasures: [StreamPage.Erasure] = []
    /// Whether the page has had no message since the last of `erasures`.
    private var endsWithErasure = false
    /// Whether `span` ends before the partition does.
    private var isCutShort = false
    private var chosen: [UInt64] = []
    private var bytesLeft: Int
    private var slotsAtOnce = 1
    private(set) var isReadingSlots = false

    init(_ query: StreamRead, _ ticket: QueryTicket, in log: StreamLog, end: UInt64) {
        self.query = query
        self.ticket = ticket
        ageMax = log.ageMax
        bytesLeft = max(query.bytesMax, 1)
        let offset = min(max(query.offset, log.first), end)
        span = query.isBackward ? log.first..<offset : offset..<end
        let all =
            (log.sealed.isEmpty || span.lowerBound >= log.open.first ? [] : log.sealed) + [log.open]
        var inside = all.filter { $0.offsets.overlaps(span) }
        if query.isBackward { inside.reverse() } else { findGaps(&inside, log) }
        segments = inside.filter { query.times.overlaps($0.wallMin...$0.wallMax) }[...]
        if let tag = query.tag, segments.contains(where: { $0.first == log.open.first }) {
            let first = log.open.first
            let tags = log.openTags
            openMatches = (
                first, log.open.offsets.clamped(to: span).filter { tags[Int($0 - first)] == tag }
            )
        }
    }

    private func findGaps(_ inside: inout [StreamSegment], _ log: StreamLog) {
        let start = max(span.lowerBound, inside.first?.first ?? span.upperBound)
        hasGap =
            query.offset == 0
            ? (query.times.lowerBound > 0 || log.beginsAfterLoss)
                && query.times.lowerBound <= log.trimmedWall
            : query.offset != start
        if hasGap, start == log.first { hasGap = !log.hasKeptAll(for: query) }
        var end = start
        inside = Array(inside.prefix { exchange(&end, with: $0.end) >= $0.first })
        end = inside.last?.end ?? start
        isCutShort = end < span.upperBound
        span = start..<end
    }

    /// The mean size of the messages that the page may find. A page has at least one of them.
    var expectedMessageBytes: Int {
        segments.prefix(query.tag == nil ? 1 : Self.segmentsMax).reduce(0) {
            max($0, Int($1.bytes / UInt64(max($1.count, 1))))
        }
    }

    /// A filter may reject most messages, so a small page still examines this many.
    private static var rowsMin: Int { 32 }

    private var rowsMax: Int {
        query.times.lowerBound > 0
            ? StreamLimits.pageMessages : max(query.messagesMax, Self.rowsMin)
    }

    private var hasRoom: Bool { chosen.count < rowsMax && bytesLeft > 0 }

    /// Each read takes this many times the index rows of the one before. A frequent key then costs
    /// one row, and a rare key few reads.
    private static var slotsGrowth: Int { 4 }
    /// Bounds the index rows that are read in vain when the page fills early.
    private static var slotsAtOnceMax: Int { segmentsMax / 4 }

    func nextStep() -> Step {
        isReadingSlots = false
        while let segment = segments.first, hasRoom {
            guard let tag = query.tag else {
                choose(segment.offsets.clamped(to: span))
                continue
            }
            if let openMatches, openMatches.first == segment.first {
                choose(openMatches.offsets)
                continue
            }
            let firsts = segments.prefix(slotsAtOnce).map(\.first).filter {
                $0 != openMatches?.first
            }
            isReadingSlots = true
            slotsAtOnce = min(slotsAtOnce * Self.slotsGrowth, Self.slotsAtOnceMax)
            return .readSlots(segments: firsts, slot: UInt8(Int(tag) % StreamLimits.slots))
        }
        if segments.isEmpty { pass(query.isBackward ? span.lowerBound : span.upperBound) }
        return .readMessages(chosen)
    }

    /// An entry of an index row is `tag u32 | position u16`.
    private static var slotEntryBytes: Int { 6 }

    func receive(slots: [[UInt8]]) {
        for slot in slots {
            guard let segment = segments.first, hasRoom else { return }
            var offsets: [UInt64] = []
            slot.withUnsafeBytes {
                var row = FieldReader($0)
                _ = row.u8()
                while row.remaining >= Self.slotEntryBytes {
                    let tag = row.u32()
                    let offset = segment.first + UInt64(row.u16())
                    if tag == query.tag, span.contains(offset) { offsets.append(offset) }
                }
            }
            choose(offsets)
            bytesLeft -= max(slot.count / 2, query.bytesMax / Self.segmentsMax)
        }
    }

    /// Takes as many of these ascending offsets of the first segment as fit.
    private func choose(_ offsets: some RandomAccessCollection<UInt64>) {
        guard let segment = segments.first else { return }
        let size = Int(segment.bytes / UInt64(segment.count))
        let count = min(offsets.count, rowsMax - chosen.count, bytesLeft / size + 1)
        chosen += query.isBackward ? offsets.suffix(count).reversed() : Array(offsets.prefix(count))
        bytesLeft -= count * size
        if count < offsets.count, let last = chosen.last { return pass(after(last)) }
        segments.removeFirst()
        pass(query.isBackward ? segment.first : segment.end)
    }

    private func after(_ offset: UInt64) -> UInt64 { query.isBackward ? offset : offset + 1 }

    private func pass(_ edge: UInt64) {
        span = (query.isBackward ? 0..<edge : edge..<UInt64.max).clamped(to: span)
    }

    /// Writes the page, from the rows of `Step.readMessages`. Their read may have ended early,
    /// because rows can be far larger than the mean of their segment.
    func writePage(_ rows: [[UInt8]], into writer: inout ByteWriter) {
        writer.append(status: .ok)
        let end = writer.count + query.bytesMax
        var next = query.isBackward ? span.upperBound : span.lowerBound
        var isLast = span.isEmpty && !isCutShort
        if !rows.isEmpty, rows.count < chosen.count {
            next = after(chosen[rows.count - 1])
            isLast = false
        }
        var count = 0
        for (offset, row) in zip(chosen, rows) {
            guard row.withUnsafeBytes({ write($0, at: offset, into: &writer) }) else { continue }
            count += 1
            guard count == query.messagesMax || writer.count >= end, offset != chosen.last else {
                continue
            }
            next = after(offset)
            isLast = false
            break
        }
        writer.append(bigEndian: UInt64(0))
        writer.append(bigEndian: next)
        writer.append([isLast ? 1 : 0, hasGap ? 1 : 0])
        guard let latest = erasures.map(\.time).max() else { return }
        writer.append(bigEndian: latest.milliseconds)
        writer.append(list16: erasures) {
            $0.append(bigEndian: $1.offset)
            $0.append(bigEndian: $1.time.milliseconds)
        }
    }

    /// Returns whether the message is wanted.
    private func write(
        _ bytes: UnsafeRawBufferPointer, at offset: UInt64, into writer: inout ByteWriter
    ) -> Bool {
        var row = FieldReader(bytes)
        _ = row.u8()
        let appendedAt = row.u64()
        let record = row.slice(row.remaining)
        if let erased = ErasedTopic.decodeRow(record) {
            if erased.topic.mayMatch(query.filter) {
                let earlier = endsWithErasure ? erasures.removeLast().time : .zero
                erasures.append(.init(offset: offset, time: max(earlier, erased.erasedAt)))
                endsWithErasure = true
            }
            return false
        }
        guard let view = try? MessageRecordView.decode(RawSpan(_unsafeBytes: record)),
            query.times.contains(view.fields.wallTime.milliseconds),
            view.remainingExpiry(at: query.now) != 0
        else { return false }
        let topic = UnsafeRawBufferPointer(rebasing: record[view.topic.range])
        guard
            query.filter.withUnsafeBytes({
                $0.isEmpty || TopicMatch.matches(filter: $0, topic: topic)
            })
        else { return false }
        guard appendedAt + ageMax > query.now.milliseconds else {
            if !query.isBackward, query.offset != 0 || query.times.lowerBound > 0 { hasGap = true }
            return false
        }
        writer.append(bigEndian: offset)
        writer.append(bytes32: record)
        endsWithErasure = false
        return true
    }
}
