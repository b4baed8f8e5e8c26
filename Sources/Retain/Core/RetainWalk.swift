import Base
import RangeAPI

/// A request to scan a retain range directly, made by the range's home worker.
package struct RetainWalk {
    package var tenant: [UInt8]
    package var filter: [UInt8]
    /// Where to start, or empty for the start of the range.
    package var cursor: [UInt8]
    package var messagesMax: Int
    /// A record of this size is left to a query, which charges its memory.
    package var largeBytesMin = Int.max

    package init(tenant: [UInt8], filter: [UInt8], cursor: [UInt8], messagesMax: Int) {
        self.tenant = tenant
        self.filter = filter
        self.cursor = cursor
        self.messagesMax = messagesMax
    }
}

/// How a scan ended.
package enum RetainWalkEnd: Equatable {
    /// The range has no more matching topics.
    case done
    /// The scan can continue from this cursor.
    case more([UInt8])
    /// The record at this cursor is not in memory and must be fetched with a query.
    case unread([UInt8])
}

/// Reads messages in place, without a query. Messages are neither copied nor allocated.
extension RetainMachine {
    /// False only if a `walk` for this topic would find nothing.
    package func mayHold(topic: [UInt8], of tenant: [UInt8]) -> Bool {
        if isBeingSplit { return true }
        guard let number = index.tenant(tenant) else { return false }
        return topic.withUnsafeBytes { index.find(number, $0) != nil }
    }

    /// Calls `body` for the matching topics in topic order, until it returns false or one page is
    /// full. `engine` must be the storage engine of this machine's range. Neither the machine nor
    /// the engine may change during the call.
    package func walk(
        _ walk: RetainWalk, engine: any Engine,
        _ body: (_ version: UInt64, _ record: UnsafeRawBufferPointer) -> Bool
    ) -> RetainWalkEnd {
        // A query waits until the split has moved all topics.
        if isBeingSplit { return .unread(walk.cursor) }
        metrics.walks += 1
        guard let tenant = index.tenant(walk.tenant), !walk.filter.isEmpty else { return .done }
        return walk.filter.withUnsafeBytes { filter in
            let leap = FilterSeeker(filter)
            let start = walk.cursor.isEmpty ? leap.first : walk.cursor
            var steps = TopicSteps(start.withUnsafeBytes { index.lowerBound(tenant, $0) })
            var visitsLeft = RetainLimits.pageVisits
            defer { metrics.walkVisits &+= UInt64(RetainLimits.pageVisits - visitsLeft) }
            var messagesLeft = walk.messagesMax
            while let entry = steps.entry(index, tenant) {
                let topic = index.topic(entry)
                guard visitsLeft > 0, messagesLeft > 0 else { return .more([UInt8](topic)) }
                visitsLeft -= 1
                if case .next(let target) = leap.verdict(topic) {
                    steps.position = target.withUnsafeBytes { index.lowerBound(tenant, $0) }
                    continue
                }
                if index.expiry(entry) > time {
                    switch record(of: entry, walk, engine) {
                    case .value(let record):
                        let goesOn = body(index.version(entry), record)
                        messagesLeft = goesOn ? messagesLeft - 1 : 0
                    case .joined(let head, let tail):
                        let goesOn = (Array(head) + tail).withUnsafeBytes {
                            body(index.version(entry), .init(rebasing: $0[RetainKeys.valueHead...]))
                        }
                        messagesLeft = goesOn ? messagesLeft - 1 : 0
                    case .unknown: return .unread([UInt8](topic))
                    case .deleted: break
                    }
                }
                if leap.isExact { return .done }
                steps.position.offset += 1
            }
            return .done
        }
    }

    private func record(
        of entry: UInt32, _ walk: RetainWalk, _ engine: any Engine
    ) -> FoundValue {
        if let record = index.record(entry) { return .value(record) }
        guard index.recordBytes(entry) < walk.largeBytesMin else { return .unknown }
        keyWriter.removeAll()
        walk.tenant.withUnsafeBytes {
            RetainKeys.append(tenant: $0, topic: index.topic(entry), into: &keyWriter)
        }
        let found = engine.find(RawSpan(_unsafeBytes: keyWriter.bytes))
        guard case .value(let value) = found else { return found }
        return .value(UnsafeRawBufferPointer(rebasing: value[RetainKeys.valueHead...]))
    }
}

/// An iterator over a tenant's topics that caches its current block.
private struct TopicSteps {
    var position: TopicIndex.Position
    private var block: [UInt32] = []
    private var number = -1

    init(_ position: TopicIndex.Position) { self.position = position }

    /// Returns the entry at the position, moving on to the next block if the position is past the
    /// end of the current one.
    mutating func entry(_ index: borrowing TopicIndex, _ tenant: Int) -> UInt32? {
        while true {
            if number != position.block {
                guard let next = index.block(tenant, position.block) else { return nil }
                block = next
                number = position.block
            }
            if position.offset < block.count { return block[position.offset] }
            position = TopicIndex.Position(block: position.block + 1, offset: 0)
        }
    }
}
