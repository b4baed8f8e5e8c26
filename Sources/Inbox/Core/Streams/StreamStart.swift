import Base

/// Where a reader of a stream begins.
package enum StreamStart: Equatable, Sendable {
    case earliest, latest
    case since(WallTime)
    /// At the newest matching messages.
    case last(Int)
    /// After these offsets, by partition. Other partitions begin at their oldest message.
    case after([Int: UInt64])
    /// After a position in an earlier stream of this name: at the oldest messages, with a gap.
    case afterDeleted

    package static let forms =
        "earliest, latest, since=15m, since=2026-12-27T09:30:00Z (past), last=1 to "
        + "last=\(StreamLimits.lastMax), or after=0-4711"

    /// `time` converts the value of `since`.
    package init?(_ text: String, createdAt: WallTime, time: (String) -> WallTime?) {
        let value = String(text.drop { $0 != "=" }.dropFirst())
        if text == "earliest" || text == "latest" {
            self = text == "latest" ? .latest : .earliest
        } else if text.hasPrefix("since="), let time = time(value) {
            self = .since(time)
        } else if text.hasPrefix("last="), let count = Int(value),
            (1...StreamLimits.lastMax).contains(count)
        {
            self = .last(count)
        } else if text.hasPrefix("after="), let start = Self.positions(in: value, createdAt) {
            self = start
        } else {
            return nil
        }
    }

    /// The milliseconds by which the clock of a node's messages may be behind. Only a position that
    /// is older than the stream by more belongs to a deleted stream.
    private static var clockLagMax: UInt64 { 200 }

    private static func positions(in text: String, _ createdAt: WallTime) -> StreamStart? {
        var offsets: [Int: UInt64] = [:]
        for position in text.split(separator: ",", omittingEmptySubsequences: false) {
            var parts = position.split(separator: "-", omittingEmptySubsequences: false)
            if parts.last == "gap" { parts.removeLast() }
            let numbers = parts.compactMap { Int($0) }
            guard numbers.count == parts.count, (2...3).contains(numbers.count),
                offsets.updateValue(UInt64(numbers[1]), forKey: numbers[0]) == nil
            else { return nil }
            if numbers.count == 3, UInt64(numbers[2]) + clockLagMax < createdAt.milliseconds {
                return .afterDeleted
            }
        }
        return .after(offsets)
    }
}
