import Base
import MQTT

/// A query for one page of a partition's messages. Its response is a `StreamPage`.
package struct StreamRead: Hashable, Sendable, WireRecord {
    package var partition: SessionName
    /// The first offset to read, or 0 for the oldest. A backward read begins just before it.
    package var offset: UInt64
    package var isBackward = false
    /// Empty for all topics.
    package var filter: [UInt8] = []
    /// See `StreamLayout.onlyKey`.
    package var tag: UInt32?
    /// The wall times of the wanted messages, in milliseconds.
    package var times = 0...UInt64.max
    package var messagesMax = StreamLimits.pageMessages
    package var bytesMax = StreamLimits.pageBytes
    /// The reader's message time. That of an idle range stands still.
    package var now = WallTime.zero

    package init(_ partition: SessionName, offset: UInt64) {
        self.partition = partition
        self.offset = offset
    }

    package static var blank: Self { Self(.blank, offset: 0) }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&partition)
        wire.field(&offset)
        var (since, until) = (times.lowerBound, times.upperBound)
        wire.field(&since)
        wire.field(&until)
        times = since...max(since, until)
        wire.field(&now)
        wire.lenientFlag(&isBackward)
        var (hasTag, number) = (tag != nil, tag ?? 0)
        wire.lenientFlag(&hasTag)
        wire.field(&number)
        tag = hasTag ? number : nil
        wire.number(&messagesMax, .u32)
        wire.clamp(&messagesMax, to: 1...StreamLimits.pageMessages)
        wire.number(&bytesMax, .u32)
        wire.clamp(&bytesMax, to: 0...StreamLimits.pageBytes)
        wire.bytes16(&filter)
    }
}

/// The messages that a `StreamRead` has found, in the order of reading. A page may be empty
/// although more follows.
///
/// ```
///   (offset u64 | record s32) ... | 0 u64 | next u64 | is last u8 | has gap u8
///   [ | latest erasure u64 [ | count u16 | (offset u64 | erased at u64) ... ] ]
/// ```
package struct StreamPage: Sendable {
    /// Wanted messages between two items that were purged by their topic.
    package struct Erasure: Sendable {
        /// Of the last of them.
        let offset: UInt64
        /// The range time of the latest purge.
        let time: WallTime
    }

    package let bytes: [UInt8]
    package private(set) var items: [(offset: UInt64, record: Range<Int>)] = []
    /// The offset of the next read.
    package private(set) var next: UInt64 = 0
    /// Whether the read has reached the end of the partition, or backwards its start.
    package private(set) var isLast = false
    /// Whether messages between the read's offset and the first item no longer exist.
    package private(set) var hasGap = false
    package private(set) var erasures: [Erasure] = []

    package static func decode(_ bytes: [UInt8]) -> StreamPage? {
        InboxResult.decode(bytes) { fields in
            var page = StreamPage(bytes: bytes)
            while case let offset = fields.u64(), offset != 0, fields.isValid {
                let count = fields.slice32().count
                page.items.append((offset, fields.offset - count..<fields.offset))
            }
            page.next = fields.u64()
            page.isLast = fields.flag()
            page.hasGap = fields.flag()
            if fields.remaining > 0 { page.erasures = [Erasure(offset: 0, time: fields.time())] }
            if fields.remaining > 0 {
                page.erasures = fields.list16 { Erasure(offset: $0.u64(), time: $0.time()) }
            }
            return page
        }
    }

    package func wallTime(of record: Range<Int>) -> WallTime? {
        bytes[record].withUnsafeBytes {
            (try? MessageRecordView.decode(RawSpan(_unsafeBytes: $0)))?.fields.wallTime
        }
    }

    package func topic(of record: Range<Int>) -> [UInt8] {
        bytes[record].withUnsafeBytes { record -> [UInt8] in
            guard let view = try? MessageRecordView.decode(RawSpan(_unsafeBytes: record)) else {
                return []
            }
            return Array(record[view.topic.range])
        }
    }

    /// Whether a message matches one of the filters. All match an empty list.
    package func has(_ record: Range<Int>, _ filters: [[UInt8]]) -> Bool {
        filters.isEmpty
            || topic(of: record).withUnsafeBytes { topic in
                filters.contains { filter in
                    filter.withUnsafeBytes { TopicMatch.matches(filter: $0, topic: topic) }
                }
            }
    }

    /// The page as it is for a reader that wants only these items, and then waits for more.
    package func selecting(_ indices: [Int]) -> StreamPage {
        var page = self
        page.items = indices.map { items[$0] }
        page.isLast = true
        return page
    }
}

/// A query that waits until a partition has a message at `offset`. Its response is `StreamUpdate`.
package struct StreamTail: Equatable, Sendable, WireRecord {
    private(set) var partition: SessionName
    private(set) var offset: UInt64
    private(set) var worker: WorkerAddress
    /// Distinguishes the worker's next query from a repetition.
    private(set) var serial: UInt32

    package init(_ partition: SessionName, offset: UInt64, worker: WorkerAddress, serial: UInt32) {
        self.partition = partition
        self.offset = offset
        self.worker = worker
        self.serial = serial
    }

    package static var blank: Self { Self(.blank, offset: 0, worker: .blank, serial: 0) }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&partition)
        wire.field(&offset)
        wire.field(&worker)
        wire.field(&serial)
    }
}

/// What a partition has appended from the offset of a `StreamTail` on.
package struct StreamUpdate: Sendable {
    package let end: UInt64
    /// The tags of those messages, or nil if they are no longer known.
    package let tags: [UInt32]?

    package static func decode(_ bytes: [UInt8]) -> StreamUpdate? {
        InboxResult.decode(bytes) {
            StreamUpdate(end: $0.u64(), tags: $0.flag() ? $0.list16 { $0.u32() } : nil)
        }
    }
}

/// The response to `InboxQuery.streamState`.
package struct PartitionState: Equatable, Sendable {
    package let generation: UInt64
    /// Whether changes of its routes are still on their way.
    package let hasIntents: Bool
    package let first: UInt64
    package let end: UInt64
    package let messages: UInt64
    package let bytes: UInt64
    /// The earliest wall time in the oldest segment, or 0.
    package let oldestWall: UInt64
    /// The offset after the newest message that was purged by its topic, or 0.
    package let erasedEnd: UInt64
    /// The oldest trimmed message that is not deleted yet, or `UInt64.max`.
    package let deletingAt: UInt64
    /// The earliest wall time of any message that it has had, trimmed ones too. `UInt64.max` if
    /// there was none.
    let earliestWall: UInt64

    /// Decodes the response to `InboxQuery.streamEnd`.
    package static func decodeEnd(_ bytes: [UInt8]) -> UInt64? {
        InboxResult.decode(bytes) { $0.u64() }
    }

    package static func decode(_ bytes: [UInt8]) -> PartitionState? {
        InboxResult.decode(bytes) {
            PartitionState(
                generation: $0.u64(), hasIntents: $0.flag(), first: $0.u64(), end: $0.u64(),
                messages: $0.u64(), bytes: $0.u64(), oldestWall: $0.u64(),
                erasedEnd: $0.remaining > 0 ? $0.u64() : 0,
                deletingAt: $0.remaining > 0 ? $0.u64() : .max,
                earliestWall: $0.remaining > 0 ? $0.u64() : .max)
        }
    }
}
