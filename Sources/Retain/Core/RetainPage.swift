import Base
import RangeAPI

/// The parameters of a query for one page.
struct RetainPage {
    var isList: Bool
    var filter: [UInt8]
    var cursor: [UInt8]
    var messagesMax: Int
    var bytesMax: Int
    /// Whether the sender takes a large record as an `Attachment`.
    let takesAttachment: Bool
    /// A record of this size has a page of its own.
    var attachedBytesMin = Int.max

    init(
        _ query: RawSpan, _ reader: inout ByteReader, isList: Bool
    ) throws(ByteShortage) {
        self.isList = isList
        filter = query.array(try reader.takeLengthPrefixed16(query))
        cursor = query.array(try reader.takeLengthPrefixed16(query))
        let messages = Int(try reader.readUInt32(query))
        let bytes = Int(try reader.readUInt32(query))
        messagesMax = min(max(messages, 1), RetainLimits.pageMessages)
        bytesMax = min(bytes, RetainLimits.pageBytes)
        takesAttachment = !reader.isAtEnd
    }
}

/// The entries of one page, and the cursor for the next page.
struct RetainFound {
    var entries: [UInt32] = []
    /// Nil if there are no more topics to scan.
    var cursor: [UInt8]?
    /// The size of the entries' records.
    var bytes = 0
    /// The number of topics that were visited to find the entries.
    var visits = 0
    /// Whether the only entry's record is to be attached.
    var isLarge = false
}

extension RetainMachine {
    /// Scans the tenant's topics from the cursor, skipping spans that cannot match. Stops when the
    /// page is full, no further topic can match, or `visitsMax` is reached.
    func find(_ page: RetainPage, _ tenant: [UInt8], visitsMax: Int) -> RetainFound {
        guard let number = index.tenant(tenant), !page.filter.isEmpty else {
            return RetainFound()
        }
        return page.filter.withUnsafeBytes { filter in
            let leap = FilterSeeker(filter)
            let start = page.cursor.isEmpty ? leap.first : page.cursor
            return walk(number, leap, from: start, page, visitsMax: visitsMax)
        }
    }

    private func walk(
        _ tenant: Int, _ leap: FilterSeeker, from start: [UInt8], _ page: RetainPage,
        visitsMax: Int
    ) -> RetainFound {
        var found = RetainFound()
        var position = start.withUnsafeBytes { index.lowerBound(tenant, $0) }
        while found.visits < visitsMax {
            found.visits += 1
            guard let entry = index.entry(tenant, position) else { return found }
            let topic = index.topic(entry)
            switch leap.verdict(topic) {
            case .matches:
                let size = Int(index.recordBytes(entry))
                let isFull =
                    found.entries.count >= page.messagesMax
                    || (!page.isList && !found.entries.isEmpty
                        && (found.bytes + size > page.bytesMax || found.isLarge
                            || size >= page.attachedBytesMin))
                if isFull {
                    found.cursor = [UInt8](topic)
                    return found
                }
                if index.expiry(entry) > time {
                    found.entries.append(entry)
                    found.bytes += size
                    found.isLarge = size >= page.attachedBytesMin
                }
                if leap.isExact { return found }
                position = index.next(tenant, position)
            case .next(let target):
                position = target.withUnsafeBytes { index.lowerBound(tenant, $0) }
            }
        }
        found.cursor = index.entry(tenant, position).map { [UInt8](index.topic($0)) }
        return found
    }
}
