import Base

/// Where a reader of a stream begins.
package enum StreamStart: Equatable, Sendable {
    case earliest, latest
    case since(WallTime)
    /// At the newest matching messages.
    case last(Int)
    /// Partitions that the positions say nothing about begin at their oldest message.
    case after(StreamPositions)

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
        } else if text.hasPrefix("after="),
            let positions = StreamPositions(value, createdAt: createdAt)
        {
            self = .after(positions)
        } else {
            return nil
        }
    }
}
