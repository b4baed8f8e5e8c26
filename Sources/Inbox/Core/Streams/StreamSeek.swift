import Base
import MQTT

/// Finds the offsets at which `since=` or `last=` begins, in one partition after the other.
///
/// Owned by a `StreamReader`. It keeps at most `StreamLimits.lastMax` positions, plus those of the
/// current partition.
struct StreamSeek {
    private let search: StreamCursor.Search
    private var result: StreamCursor
    private var partitions: ArraySlice<Int>
    /// Where the next read of the current partition begins, if it has had one.
    private var offset: UInt64?
    /// The newest messages so far, and how many are of the current partition.
    private var newest: [(time: UInt64, offset: UInt64, partition: Int)] = []
    private var ownCount = 0

    init?(_ cursor: StreamCursor, partitions: [Int]) {
        guard let search = cursor.search else { return nil }
        self.search = search
        result = cursor
        self.partitions = partitions[...]
    }

    var partition: Int { partitions.first ?? 0 }

    func prepare(_ read: inout StreamRead) {
        switch search {
        case .since(let time):
            read.offset = offset ?? 0
            read.times = max(time.milliseconds, 1)...UInt64.max
            read.messagesMax = 1
            // Any message of that time will do, and is found sooner.
            if read.tag == nil { read.filter = [] }
        case .last(let count):
            read.offset = offset ?? result.offsets[partition]
            read.isBackward = true
            read.messagesMax =
                offset == nil ? min(count, StreamLimits.pageMessages) : StreamLimits.pageMessages
        }
    }

    /// Returns the cursor once all partitions are done.
    mutating func receive(_ page: StreamPage) -> StreamCursor? {
        offset = page.next
        switch search {
        case .since:
            if page.hasGap { result.gaps.insert(partition) }
            let found = min(page.items.first?.offset ?? page.next, result.offsets[partition])
            guard !page.items.isEmpty || page.isLast || found == result.offsets[partition] else {
                return nil
            }
            result.offsets[partition] = found
        case .last(let count):
            collect(page)
            guard page.isLast || ownCount >= count else { return nil }
            newest = Array(newest.sorted(by: >).prefix(count))
        }
        partitions = partitions.dropFirst()
        offset = nil
        ownCount = 0
        guard partitions.isEmpty else { return nil }
        for one in newest {
            result.offsets[one.partition] = min(result.offsets[one.partition], one.offset)
        }
        result.search = nil
        return result
    }

    private mutating func collect(_ page: StreamPage) {
        for item in page.items {
            let time = page.bytes[item.record].withUnsafeBytes {
                MessageRecord.origin(of: RawSpan(_unsafeBytes: $0))?.publishedAt.milliseconds ?? 0
            }
            // Within a partition, the offsets decide.
            newest.append(
                (
                    ownCount > 0 ? min(time, newest[newest.count - 1].time) : time, item.offset,
                    partition
                ))
            ownCount += 1
        }
    }
}
