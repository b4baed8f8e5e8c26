/// How many messages each publisher of one loop had sent, and had had answered, at a few moments.
///
/// A subscriber in another generator knows only when it subscribed and left. The merge turns these
/// times into sequence numbers here, and always errs in the broker's favour.
///
/// When there are too many snapshots, the one goes whose removal leaves the shortest unknown
/// interval. The first and the last stay, and a pause outlives the snapshots of steady traffic.
/// Times are nanoseconds since the start of the run. Confined to one loop.
package struct PublishHistory: Sendable, Codable {
    /// Each takes 8 bytes a publisher.
    package static let snapshotsMax = 32

    /// The counts were the same from `from` to `until`.
    private struct Snapshot: Codable {
        let from: Int
        var until: Int
        let sent: PackedNumbers
        let answered: PackedNumbers
    }

    /// The publishers' streams, in the order of the counts.
    package let streams: PackedNumbers
    /// Oldest first, and never empty.
    private var snapshots: [Snapshot]

    /// Nothing is sent before the start of the run.
    package init(streams: [UInt32]) {
        self.streams = PackedNumbers(streams)
        let zeros = PackedNumbers(streams.map { _ in 0 })
        snapshots = [Snapshot(from: 0, until: 0, sent: zeros, answered: zeros)]
    }

    package mutating func record(sent: [UInt32], answered: [UInt32], at time: Int) {
        let last = snapshots.count - 1
        if snapshots[last].sent.values == sent, snapshots[last].answered.values == answered {
            snapshots[last].until = max(snapshots[last].until, time)
            return
        }
        snapshots.append(
            Snapshot(
                from: time, until: time, sent: PackedNumbers(sent),
                answered: PackedNumbers(answered)))
        guard snapshots.count > Self.snapshotsMax else { return }
        func unknown(without index: Int) -> Int {
            snapshots[index + 1].from - snapshots[index - 1].until
        }
        let cheapest = (1...last).min { unknown(without: $0) < unknown(without: $1) }
        snapshots.remove(at: cheapest ?? last)
    }

    /// When the counts changed for the last time.
    var lastChange: Int { snapshots[snapshots.count - 1].from }

    /// `publisher` is a position in `streams`. After the last snapshot, nothing is sent.
    package func sentAtMost(_ publisher: Int, at time: Int) -> UInt32 {
        let index = snapshots.firstIndex { $0.until >= time } ?? snapshots.count - 1
        return snapshots[index].sent.values[publisher]
    }

    /// The interval in which a message was sent. Nil if that was after the last snapshot.
    func sendingTime(of sequence: UInt32, by publisher: Int) -> ClosedRange<Int>? {
        zip(snapshots, snapshots.dropFirst()).first { $1.sent.values[publisher] > sequence }
            .map { min($0.until, $1.from)...$1.from }
    }

    package func sentAtLeast(_ publisher: Int, at time: Int) -> UInt32 {
        snapshots.last { $0.from <= time }?.sent.values[publisher] ?? 0
    }

    package func answeredAtLeast(_ publisher: Int, at time: Int) -> UInt32 {
        snapshots.last { $0.from <= time }?.answered.values[publisher] ?? 0
    }
}
