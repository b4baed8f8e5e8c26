import Base
import KV

/// Keeps a publisher's delayed messages in order while the authorizer fails for them.
///
/// Such a message is stored in its shard again, where it holds up nobody else and can be cancelled.
/// Its publisher's later messages follow it there. All return in the order in which they were
/// stored, and only the one that was first due may be published.
///
/// Owned by one worker. Beyond `messagesMax`, only the publishers that already wait add messages,
/// and `DelayedShards.messagesMax` bounds those.
package struct PostponedMessages {
    /// The messages of one publisher in one shard.
    private struct Line {
        /// In the order of their return. `rank` is the order in which they were first due.
        var stored: ArraySlice<(fingerprint: UInt64, rank: Int, dueAt: UInt64)> = []
        var fingerprintCounts: [UInt64: Int] = [:]
        var ranks: Set<Int> = []
        /// The lowest of `ranks`, or `nextRank` if there is none.
        var lowestRank = 1
        var nextRank = 1
        /// The message whose turn it is. A failed commit repeats a turn.
        var current: (source: OutboxSource, rank: Int)
        var dueAt: UInt64 = 0
        var pause = PostponedMessages.pauseMilliseconds.lowerBound

        /// Messages that should have returned before this one were cancelled.
        mutating func takeRank(of fingerprint: UInt64, now: WallTime) -> Int {
            defer { while lowestRank < nextRank, !ranks.contains(lowestRank) { lowestRank += 1 } }
            // A message that comes far too early only has the same bytes.
            let latest = now.milliseconds + PostponedMessages.pauseMilliseconds.lowerBound / 2
            while fingerprintCounts[fingerprint] != nil, let first = stored.first,
                first.dueAt <= latest
            {
                stored.removeFirst()
                ranks.remove(first.rank)
                let count = fingerprintCounts[first.fingerprint, default: 1] - 1
                fingerprintCounts[first.fingerprint] = count == 0 ? nil : count
                if first.fingerprint == fingerprint { return first.rank }
            }
            nextRank += 1
            return nextRank - 1
        }

        var isCurrentOldest: Bool { current.rank <= lowestRank }

        mutating func storeCurrent(_ fingerprint: UInt64, now: WallTime) {
            guard ranks.insert(current.rank).inserted else { return }
            if isCurrentOldest {
                lowestRank = current.rank
                dueAt = max(dueAt, now.milliseconds + pause)
                pause = min(2 * pause, PostponedMessages.pauseMilliseconds.upperBound)
            }
            stored.append((fingerprint, current.rank, dueAt))
            fingerprintCounts[fingerprint, default: 0] += 1
        }
    }

    private static var pauseMilliseconds: ClosedRange<UInt64> { 2_000...30_000 }
    /// A line that is overdue by this long was cancelled, or belongs to another leader now.
    private static var abandonedMilliseconds: UInt64 { 3_600_000 }
    /// For all tenants together. Beyond this, a shard waits for the authorizer as a whole.
    private static var messagesMax: Int { 65_536 }

    private var lines: [UInt64: Line] = [:]
    private var count = 0
    private var sweepAt: UInt64 = 0

    package init() {}

    /// Returns whether a due message may be published. `fingerprint` is a hash of its bytes.
    package mutating func isOldest(
        _ source: OutboxSource, of publisher: UInt64, fingerprint: @autoclosure () -> UInt64,
        now: WallTime
    ) -> Bool {
        guard !lines.isEmpty else { return true }
        removeAbandoned(now)
        guard let index = lines.index(forKey: source.identity ^ publisher) else { return true }
        if lines.values[index].current.source != source {
            count -= lines.values[index].stored.count
            let rank = lines.values[index].takeRank(of: fingerprint(), now: now)
            lines.values[index].current = (source, rank)
            count += lines.values[index].stored.count
        }
        return lines.values[index].isCurrentOldest
    }

    /// Ends the turn of a message that was published or dropped.
    package mutating func finish(_ source: OutboxSource, of publisher: UInt64) {
        let key = source.identity ^ publisher
        if lines[key]?.stored.isEmpty == true { lines[key] = nil }
    }

    /// Ends the turn of a message that must wait. Returns its new time, or nil at the limit.
    package mutating func postpone(
        _ source: OutboxSource, of publisher: UInt64, fingerprint: UInt64, now: WallTime
    ) -> WallTime? {
        let key = source.identity ^ publisher
        // Any other message must make way for the oldest, which is behind it in the shard.
        if count >= Self.messagesMax, lines[key]?.isCurrentOldest != false { return nil }
        var line = lines.removeValue(forKey: key) ?? Line(current: (source, 0))
        count -= line.stored.count
        line.storeCurrent(fingerprint, now: now)
        count += line.stored.count
        lines[key] = line
        return WallTime(milliseconds: line.dueAt)
    }

    private mutating func removeAbandoned(_ now: WallTime) {
        guard now.milliseconds >= sweepAt else { return }
        sweepAt = now.milliseconds + Self.abandonedMilliseconds
        lines = lines.filter { $0.value.dueAt + Self.abandonedMilliseconds > now.milliseconds }
        count = lines.values.reduce(0) { $0 + $1.stored.count }
    }
}
