import Base
import MQTT

/// Decides what one reader of a stream reads next, and moves its cursor. History and live messages
/// come through the same cursor, so no switch between them can lose or repeat one.
///
/// The owner sends one `nextRead` at a time, and passes its page to `receive`. A failed read needs
/// no call. The partitions take turns.
package struct StreamReader {
    /// What the owner has done with a message.
    package enum Outcome {
        case taken
        /// It is not meant for this reader.
        case skipped
        /// It cannot be delivered, which the next message reports as a gap.
        case lost
        /// There is no room now. The next page begins with this message.
        case refused
    }

    /// One message of a page.
    package struct Item {
        package let partition: Int
        package let offset: UInt64
        package let followsGap: Bool
        /// Valid during the call.
        package let record: UnsafeRawBufferPointer
        package let view: MessageRecordView
        /// The wall time of the message, or 0 for the notice of a gap.
        fileprivate let milliseconds: UInt64
        /// Set if the reader has other partitions too.
        fileprivate let cursor: StreamCursor?
        /// The number of the stream. Set for the notice of a gap.
        fileprivate var stream: UInt64?

        /// Writes one of `StreamPositions`. See `StreamCursor.hasLongPositions` for `withOthers`.
        package func writePosition(withOthers: Bool, into writer: inout ByteWriter) {
            writer.append(decimal: UInt64(partition))
            writer.append(UInt8(ascii: "-"))
            writer.append(decimal: offset)
            writer.append(UInt8(ascii: "-"))
            writer.append(decimal: milliseconds)
            if withOthers, let cursor {
                writer.append(UInt8(ascii: "-"))
                StreamPositions.writeOthers(
                    of: cursor, partition: partition, offset: offset, into: &writer)
            }
            if withOthers, let stream { StreamPositions.write(stream: stream, into: &writer) }
            if followsGap { writer.append(Array("-gap".utf8)) }
        }
    }

    /// How long `excuseTrimming` may last. A first read takes far less, even on a busy node.
    package static var excuseTime: Duration { .seconds(2) }

    package private(set) var cursor: StreamCursor
    /// The partitions that can have a matching message, and the tag of the filter's only key.
    package let partitions: [Int]
    package let tag: UInt32?
    /// The partition of the last read.
    package private(set) var current = 0
    private let tenant: [UInt8]
    private let filter: [UInt8]
    private var seek: StreamSeek?
    /// Contains each partition that has been read to its end.
    private var finished = PartitionSet()
    /// Contains each partition that has been in `finished`.
    private var caughtUp = PartitionSet()
    /// See `excuseTrimming`.
    private var excused: [UInt64] = []
    /// Messages that were purged by their topic before this message time are no gap.
    private var begunAt: WallTime

    /// An empty filter matches all topics. Only the partitions that `isOwn` selects are read.
    package init(
        _ cursor: StreamCursor, tenant: [UInt8], filter: [UInt8],
        isOwn: (Int) -> Bool = { _ in true }
    ) {
        let key = cursor.layout.onlyKey(of: filter)
        self.cursor = cursor
        self.tenant = tenant
        self.filter = filter
        tag = key?.tag
        begunAt = cursor.begunAt ?? .zero
        let matching = key.map { [$0.partition] } ?? Array(cursor.offsets.indices)
        partitions = matching.filter(isOwn)
        // The newest messages are those of the whole stream, however many readers divide it.
        let isShared = if case .last = cursor.search { true } else { false }
        seek =
            partitions.isEmpty
            ? nil : StreamSeek(cursor, partitions: isShared ? matching : partitions)
    }

    /// A full stream trims all the time, and a new reader of its oldest messages has not lost those
    /// that go before its first read. They are no gap if they are before the partition's entry in
    /// `ends`. The owner passes an empty list after `excuseTime`.
    package mutating func excuseTrimming(before ends: [UInt64]) { excused = ends }

    /// Records that the reader is new. It has not lost what was purged before, unless it resumes
    /// at a position.
    package mutating func begin(at start: StreamStart, now: WallTime) {
        if case .after = start { return }
        begunAt = now
    }

    /// Whether one of its partitions has a gap that is yet to be told.
    package var hasGap: Bool { partitions.contains { cursor.gaps.contains($0) } }
    /// The partitions that have a gap, and no message that could tell it.
    package var untoldGaps: PartitionSet { cursor.gaps.intersection(finished) }

    package mutating func forgetGaps() { cursor.gaps = PartitionSet() }

    /// Records that messages were lost after the reader had taken them.
    package mutating func markGap() {
        for partition in partitions { cursor.gaps.insert(partition) }
    }

    package var isSeeking: Bool { seek != nil }
    package var isAtEnd: Bool { finished.count == partitions.count }
    package func isAtEnd(of partition: Int) -> Bool { finished.contains(partition) }
    package func name(of partition: Int) -> SessionName {
        cursor.layout.partition(partition, of: tenant)
    }

    /// Moves on in a finished partition. The reader has no match before `offset`.
    package mutating func skip(_ partition: Int, to offset: UInt64) {
        guard isAtEnd(of: partition), offset > cursor.offsets[partition] else { return }
        cursor.offsets[partition] = offset
    }

    /// Has a finished partition read again. The reader has no match before `offset`.
    package mutating func resume(_ partition: Int, at offset: UInt64 = 0) {
        skip(partition, to: offset)
        finished.remove(partition)
    }

    /// Prepares `receive` for a page that another has read. No own read may be in flight.
    package mutating func expectPage(of partition: Int) { current = partition }

    /// Continues from a stored cursor of the same stream.
    package mutating func rewind(to stored: StreamCursor) {
        let begunAt = begunAt
        self = StreamReader(stored, tenant: tenant, filter: filter, isOwn: partitions.contains)
        self.begunAt = begunAt
    }

    /// Returns nil at the end of all partitions.
    package mutating func nextRead(messagesMax: Int = StreamLimits.pageMessages, now: WallTime)
        -> StreamRead?
    {
        let open = partitions.filter { !isAtEnd(of: $0) }
        guard let partition = seek?.partition ?? open.first(where: { $0 > current }) ?? open.first
        else { return nil }
        invariant(partition < cursor.offsets.count, "the cursor lacks partition \(partition)")
        current = partition
        var read = StreamRead(name(of: partition), offset: cursor.offsets[partition])
        read.filter = filter
        read.tag = tag
        read.messagesMax = messagesMax
        read.now = now
        seek?.prepare(&read)
        return read
    }

    /// Offers the messages of a page. Returns whether it has revealed a new gap.
    @discardableResult
    package mutating func receive(_ page: StreamPage, _ offer: (Item) -> Outcome) -> Bool {
        if seek != nil {
            guard let found = seek?.receive(page) else { return false }
            cursor = found
            seek = nil
            return hasGap
        }
        var erased = page.erasures.filter { $0.time > begunAt }[...]
        var isNewGap = false
        if page.hasGap, !isExcused(page) { noteGap(&isNewGap) }
        if current < excused.count, !page.items.isEmpty || page.isLast { excused[current] = 0 }
        for (offset, range) in page.items {
            while let next = erased.first, next.offset < offset {
                erased.removeFirst()
                noteGap(&isNewGap)
            }
            let outcome = page.bytes[range].withUnsafeBytes { record -> Outcome in
                guard let view = try? MessageRecordView.decode(RawSpan(_unsafeBytes: record)) else {
                    return .lost
                }
                return offer(
                    Item(
                        partition: current, offset: offset,
                        followsGap: cursor.gaps.contains(current),
                        record: record, view: view, milliseconds: view.fields.wallTime.milliseconds,
                        cursor: partitions.count > 1 ? cursor : nil))
            }
            switch outcome {
            case .taken: cursor.gaps.remove(current)
            case .skipped: break
            case .lost: cursor.gaps.insert(current)
            case .refused:
                cursor.offsets[current] = offset
                return isNewGap
            }
        }
        if !erased.isEmpty { noteGap(&isNewGap) }
        cursor.offsets[current] = page.next
        if page.isLast { finishPartition() }
        return isNewGap
    }

    private mutating func finishPartition() {
        finished.insert(current)
        caughtUp.insert(current)
        if caughtUp.count == partitions.count { cursor.begunAt = nil }
    }

    private mutating func noteGap(_ isNew: inout Bool) {
        if !cursor.gaps.contains(current) { isNew = true }
        cursor.gaps.insert(current)
    }

    private func isExcused(_ page: StreamPage) -> Bool {
        current < excused.count && page.items.first?.offset ?? page.next <= excused[current]
    }

    /// Offers a message record that tells all `untoldGaps`. Its position resumes after them.
    package mutating func tellGaps(with notice: [UInt8], _ offer: (Item) -> Outcome) -> Outcome {
        guard let partition = untoldGaps.lowest else { return .skipped }
        var told = cursor
        told.gaps.subtract(untoldGaps)
        let outcome = notice.withUnsafeBytes { record -> Outcome in
            guard let view = try? MessageRecordView.decode(RawSpan(_unsafeBytes: record)) else {
                return .lost
            }
            return offer(
                Item(
                    partition: partition, offset: max(told.offsets[partition], 1) - 1,
                    followsGap: true, record: record, view: view, milliseconds: 0,
                    cursor: partitions.count > 1 ? told : nil, stream: told.layout.number))
        }
        if outcome == .taken { cursor = told }
        return outcome
    }
}
