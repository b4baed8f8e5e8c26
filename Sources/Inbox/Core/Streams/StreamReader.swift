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

        /// Writes `PARTITION-OFFSET-MILLISECONDS[-gap]`, which `StreamStart` takes after `after=`.
        package func writePosition(into writer: inout ByteWriter) {
            writer.append(decimal: UInt64(partition))
            writer.append(UInt8(ascii: "-"))
            writer.append(decimal: offset)
            writer.append(UInt8(ascii: "-"))
            writer.append(decimal: view.fields.wallTime.milliseconds)
            if followsGap { writer.append(Array("-gap".utf8)) }
        }
    }

    package private(set) var cursor: StreamCursor
    /// The partitions that can have a matching message, and the tag of the filter's only key.
    package let partitions: [Int]
    package let tag: UInt32?
    /// The partition of the last read.
    package private(set) var current = 0
    private let tenant: [UInt8]
    private let filter: [UInt8]
    private var seek: StreamSeek?
    /// Bit n is set if partition n has been read to its end.
    private var finished: UInt64 = 0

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
        partitions = (key.map { [$0.partition] } ?? Array(cursor.offsets.indices)).filter(isOwn)
        seek = partitions.isEmpty ? nil : StreamSeek(cursor, partitions: partitions)
    }

    package var isSeeking: Bool { seek != nil }
    package var isAtEnd: Bool { finished.nonzeroBitCount == partitions.count }
    package func isAtEnd(of partition: Int) -> Bool { finished & 1 << partition != 0 }
    package func name(of partition: Int) -> SessionName {
        cursor.layout.partition(partition, of: tenant)
    }

    /// Has a finished partition read again. The reader has no match before `offset`.
    package mutating func resume(_ partition: Int, at offset: UInt64 = 0) {
        guard isAtEnd(of: partition) else { return }
        finished &= ~(1 << partition)
        cursor.offsets[partition] = max(cursor.offsets[partition], offset)
    }

    /// Continues from a stored cursor of the same stream.
    package mutating func rewind(to stored: StreamCursor) {
        self = StreamReader(stored, tenant: tenant, filter: filter, isOwn: partitions.contains)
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
            return found.gaps != 0
        }
        let bit: UInt64 = 1 << current
        let isNewGap = page.hasGap && (cursor.gaps | cursor.atOldest) & bit == 0
        if isNewGap { cursor.gaps |= bit }
        if !page.items.isEmpty || page.isLast { cursor.atOldest &= ~bit }
        for (offset, range) in page.items {
            let outcome = page.bytes[range].withUnsafeBytes { record -> Outcome in
                guard let view = try? MessageRecordView.decode(RawSpan(_unsafeBytes: record)) else {
                    return .lost
                }
                return offer(
                    Item(
                        partition: current, offset: offset, followsGap: cursor.gaps & bit != 0,
                        record: record, view: view))
            }
            switch outcome {
            case .taken: cursor.gaps &= ~bit
            case .skipped: break
            case .lost: cursor.gaps |= bit
            case .refused:
                cursor.offsets[current] = offset
                return isNewGap
            }
        }
        cursor.offsets[current] = page.next
        if page.isLast { finished |= bit }
        return isNewGap
    }
}
