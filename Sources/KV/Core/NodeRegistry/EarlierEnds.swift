import Base

/// When a node's earlier epochs were last heard. The wills of an epoch can still be waiting when
/// the next one ends, and must not take that later time for the end of their connections.
///
/// Part of a `NodeRegistry.Node`. Sorted by epoch, and bounded by `countMax`.
/// ```
///   count u8, each: last epoch to which the time applies u64 | time u64
/// ```
struct EarlierEnds: Equatable, Sendable {
    private struct End: Equatable, Sendable {
        var epoch = LivenessEpoch(0)
        var time = WallTime.zero
    }

    /// The registry is sent as a whole, so each node's share must stay small.
    static let countMax = 8

    private var ends: [End] = []

    var isEmpty: Bool { ends.isEmpty }

    mutating func append(_ time: WallTime, through epoch: LivenessEpoch) {
        if ends.count == Self.countMax { ends.removeFirst() }
        ends.append(End(epoch: epoch, time: time))
    }

    /// An epoch that is no longer listed gets the oldest time. Nil if the epoch is newer than all.
    func time(of epoch: LivenessEpoch) -> WallTime? { ends.first { $0.epoch >= epoch }?.time }
}

extension EarlierEnds: WireRecord {
    static var blank: Self { Self() }

    mutating func code(_ wire: inout Wire) {
        wire.list(&ends, .u8, atMost: Self.countMax, blank: End()) { wire, end in
            wire.field(&end.epoch)
            wire.field(&end.time)
        }
    }
}
