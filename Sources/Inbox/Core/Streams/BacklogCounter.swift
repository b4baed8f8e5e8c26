import Base
import MQTT

/// Counts the unread messages of the readers of one stream.
///
/// A reader of all the stream's topics costs one small read for each partition in which it is
/// behind. For other readers, the counter reads up to `pagesMax` pages of each.
package struct BacklogCounter {
    /// Nil for a partition that has not responded.
    private let states: [PartitionState?]
    private let tenant: [UInt8]
    private let topics: [[UInt8]]
    private let now: WallTime
    private let pagesMax: Int

    /// `topics` are the filters of the stream, and `now` is the message time.
    package init(
        _ states: [PartitionState?], tenant: [UInt8], topics: [[UInt8]], now: WallTime,
        pagesMax: Int
    ) {
        self.states = states
        self.tenant = tenant
        self.topics = topics
        self.now = now
        self.pagesMax = pagesMax
    }

    /// Returns nil if a partition that the reader needs is unavailable. Without filters, all topics
    /// match. `read` returns nil if it fails or has no time left.
    package func count(
        from cursor: StreamCursor, filters: [[UInt8]], isOwn: (Int) -> Bool = { _ in true },
        read: (StreamRead) -> StreamPage?
    ) -> StreamBacklog? {
        let only = filters.count == 1 ? filters[0] : []
        var reader = StreamReader(cursor, tenant: tenant, filter: only, isOwn: isOwn)
        while reader.isSeeking, let next = reader.nextRead(now: now) {
            guard let page = read(next) else { return nil }
            reader.receive(page) { _ in .skipped }
        }
        let takesAll = TopicCoverage.covers(filters, all: topics)
        var total = StreamBacklog()
        for partition in reader.partitions {
            guard let state = states[partition] else { return nil }
            var query = StreamRead(
                reader.name(of: partition), offset: reader.cursor.offsets[partition])
            query.filter = only
            query.tag = reader.tag
            query.now = now
            total.add(count(query, until: state, matching: takesAll ? [] : filters, read))
            if reader.cursor.gaps.contains(partition) { total.hasGap = true }
        }
        return total
    }

    private func count(
        _ first: StreamRead, until state: PartitionState, matching filters: [[UInt8]],
        _ read: (StreamRead) -> StreamPage?
    ) -> StreamBacklog {
        func isConsecutive(from offset: UInt64) -> Bool {
            StreamOffset.recoveries(before: offset) == StreamOffset.recoveries(before: state.end)
                && offset >= state.erasedEnd
        }
        var backlog = StreamBacklog()
        guard first.offset < state.end else { return backlog }
        backlog.lag = min(state.messages, state.end - max(first.offset, state.first))
        var query = first
        var count: UInt64 = 0
        backlog.messages = nil
        for _ in 0..<pagesMax {
            let needsOne = filters.isEmpty && isConsecutive(from: max(query.offset, state.first))
            // Messages that have reached their age are still stored, and a large page passes them.
            query.messagesMax = needsOne && query.offset == first.offset ? 1 : first.messagesMax
            guard let page = read(query) else { return backlog }
            backlog.hasGap = backlog.hasGap || page.hasGap
            let found = page.items.filter { $0.offset < state.end && page.has($0.record, filters) }
            backlog.oldestAt =
                backlog.oldestAt ?? found.first.flatMap { page.wallTime(of: $0.record) }
            if needsOne, let oldest = found.first {
                backlog.messages = count + state.end - oldest.offset
                return backlog
            }
            count += UInt64(found.count)
            query.offset = page.next
            guard page.isLast || page.next >= state.end else { continue }
            backlog.messages = count
            return backlog
        }
        return backlog
    }
}
