import Base

/// What the partitions of a stream hold when a reader begins. It turns the reader's start into real
/// offsets, for sessions, sinks and requests of the API alike.
///
/// The owner records the state of each partition that the reader needs, and the page of each of
/// `checks`.
package struct StreamBounds {
    package let layout: StreamLayout
    package let start: StreamStart
    /// The next offset of each partition; the largest number for one that is not needed.
    package private(set) var ends: [UInt64]
    /// The oldest offset of each partition. With 0, whatever is oldest at the first read is meant.
    private var firsts: [UInt64]
    /// For each partition that has lost messages, a wall time before which they were published.
    private var trimmedBefore: [Int: UInt64] = [:]
    /// Whether the stream has the message that a position names. Nil if that offset has none.
    private var isConfirmed: [Int: Bool] = [:]
    private var states: [Int: PartitionState] = [:]

    package init(_ layout: StreamLayout, at start: StreamStart, ends: [UInt64]? = nil) {
        self.layout = layout
        self.start = start
        self.ends = ends ?? Array(repeating: .max, count: layout.partitions)
        firsts = self.ends.map { _ in 0 }
    }

    /// A single request of the API does not need `resolvesOldest`, because it keeps no position.
    package mutating func record(
        _ state: PartitionState, of partition: Int, resolvesOldest: Bool = true
    ) {
        ends[partition] = state.end
        states[partition] = state
        guard resolvesOldest else { return }
        firsts[partition] = state.first
        guard StreamOffset.number(of: state.first) > 1 else { return }
        trimmedBefore[partition] = state.messages == 0 ? .max : state.oldestWall
    }

    /// The reads of the messages that the start names in these partitions.
    package func checks(of partitions: [Int], tenant: [UInt8]) -> [(Int, StreamRead)] {
        guard case .after(let positions) = start else { return [] }
        return positions.messages.filter { partitions.contains($0.partition) }.map {
            var read = StreamRead(layout.partition($0.partition, of: tenant), offset: $0.offset)
            read.messagesMax = 1
            read.bytesMax = 1
            return ($0.partition, read)
        }
    }

    package mutating func record(_ page: StreamPage, of partition: Int) {
        guard case .after(let positions) = start,
            let named = positions.messages.first(where: { $0.partition == partition }),
            let item = page.items.first, item.offset == named.offset
        else { return }
        isConfirmed[partition] = page.wallTime(of: item.record)?.milliseconds == named.milliseconds
    }

    /// Nil if the start names a position that the stream has never had.
    package var cursor: StreamCursor? {
        var cursor = StreamCursor(layout, offsets: ends)
        switch start {
        case .earliest: cursor.offsets = firsts
        case .latest: break
        case .since(let time): cursor.search = .since(time)
        case .last(let count): cursor.search = .last(count)
        case .after(let positions): return self.cursor(after: positions)
        }
        return cursor
    }

    /// Like `cursor`, for a reader that may resume later.
    package func cursor(beginningAt now: WallTime) -> StreamCursor? {
        guard var result = cursor else { return nil }
        let hasErasedAhead = states.contains { partition, state in
            state.erasedEnd > (result.search == nil ? result.offsets[partition] : 0)
        }
        guard hasErasedAhead else { return result }
        if case .after(let positions) = start {
            result.begunAt = positions.begunAt.map { min($0, now) }
        } else {
            result.begunAt = now
        }
        return result
    }

    /// For `StreamReader.excuseTrimming`: the end of each partition that is read from its oldest
    /// message, and 0 for the others.
    package var oldestStarts: [UInt64] {
        switch start {
        case .earliest: ends
        case .latest, .since, .last: []
        case .after(let positions):
            ends.indices.map {
                positions.named[$0] == nil && positions.others[$0] == nil ? ends[$0] : 0
            }
        }
    }

    /// The stream's messages are better evidence than the clock that stamped its creation. After
    /// a clock has stepped back, its own messages are older than that stamp too.
    private func predatesStream(_ positions: StreamPositions) -> Bool {
        guard !isConfirmed.values.contains(true) else { return false }
        let othersFit =
            [0, ends.count].contains(positions.others.count)
            && positions.others.allSatisfy { $0.value <= ends[$0.key] }
        return positions.predatingStream.contains { !othersFit || !mayHaveLost($0) }
    }

    /// Whether the message can have been trimmed or purged from this stream.
    private func mayHaveLost(_ message: StreamPositions.Message) -> Bool {
        guard let state = states[message.partition] else { return false }
        return isConfirmed[message.partition] == nil && message.offset < state.end
            && message.milliseconds >= state.earliestWall
    }

    private func cursor(after positions: StreamPositions) -> StreamCursor? {
        var cursor = StreamCursor(layout, offsets: firsts)
        let foreign = positions.messages.filter { isConfirmed[$0.partition] == false }
        let isOfDeletedStream =
            predatesStream(positions)
            || foreign.contains { StreamOffset.recoveries(before: $0.offset) == 0 }
            || positions.streams.contains { $0 != layout.number }
        guard !isOfDeletedStream else {
            cursor.gaps = .all
            return cursor
        }
        guard positions.named.keys.allSatisfy(ends.indices.contains),
            [0, ends.count].contains(positions.others.count)
        else { return nil }
        let newest = positions.messages.map(\.milliseconds).max() ?? .max
        for partition in ends.indices {
            let own = positions.named[partition].map { $0 + 1 } ?? 0
            let next = max(own, positions.others[partition] ?? 0)
            guard next > 0 else {
                // Nothing says how far the reader was here, but it cannot have read the future.
                if trimmedBefore[partition] ?? 0 > newest { cursor.gaps.insert(partition) }
                continue
            }
            cursor.offsets[partition] = next
            if next > own, positions.gaps.contains(partition) { cursor.gaps.insert(partition) }
            let isInDoubt = !foreign.isEmpty && isConfirmed[partition] != true
            let recoveries = StreamOffset.recoveries(before: next)
            guard next > ends[partition] || isInDoubt && recoveries > 0 else { continue }
            guard recoveries > 0 else { return nil }
            // Each restore of one backup continues at the same offset.
            let shared = min(recoveries, StreamOffset.recoveries(before: ends[partition]))
            cursor.offsets[partition] = max(StreamOffset.first(afterRecoveries: shared), 1)
            cursor.gaps.insert(partition)
        }
        return cursor
    }
}
