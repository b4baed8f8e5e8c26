import Base

/// A reader's position in every partition of a stream.
package struct StreamCursor: Equatable, Sendable, WireRecord {
    /// A start that has yet to be found. Meanwhile, the offsets are the ends of the partitions at
    /// the time of the subscription.
    package enum Search: Equatable, Sendable {
        case since(WallTime)
        case last(Int)
    }

    package private(set) var layout: StreamLayout
    /// The next offset of each partition.
    package internal(set) var offsets: [UInt64]
    /// The partitions whose next message follows a gap.
    package internal(set) var gaps = PartitionSet()
    /// Release 0.6.0 has a bit for each partition here. It is kept as it was stored, because all
    /// replicas must compare and write cursors alike. See `hasLongPositions`.
    private var atOldest: UInt64 = 0
    package internal(set) var search: Search?
    /// The message time at which the reader began, while messages that were purged before then may
    /// lie ahead. Those are no gap. Set from `ClusterVersion.retention`.
    var begunAt: WallTime?

    package init(_ layout: StreamLayout, offsets: [UInt64]) {
        self.layout = layout
        self.offsets = offsets
    }

    /// See `StreamBounds.cursor`. `ends` has the next offset of each partition.
    package init?(_ layout: StreamLayout, at start: StreamStart, ends: [UInt64]) {
        guard let cursor = StreamBounds(layout, at: start, ends: ends).cursor else { return nil }
        self = cursor
    }

    /// Before the first message that a stream has ever had. With `followsGap`, the reader gets
    /// a gap notice for the rest of an earlier stream.
    package init(beginningOf layout: StreamLayout, followsGap: Bool) {
        self.init(layout, offsets: Array(repeating: 1, count: layout.partitions))
        gaps = followsGap ? .all : PartitionSet()
    }

    /// Whether its positions name all partitions. That is set for a replay that begins under
    /// `ClusterVersion.definitions`; an earlier one keeps the form that its client knows.
    package var hasLongPositions: Bool {
        get { atOldest == .max }
        set { if newValue { atOldest = .max } }
    }

    /// Moves on in the partitions in which another cursor of the same stream is further.
    package mutating func catchUp(with other: StreamCursor) {
        guard other.layout == layout, other.search == nil else { return }
        for partition in offsets.indices where other.offsets[partition] > offsets[partition] {
            offsets[partition] = other.offsets[partition]
            if other.gaps.contains(partition) { gaps.insert(partition) }
        }
    }

    /// In the byte with the kind of search: `begunAt` follows the offsets.
    private static var begunFlag: UInt8 { 0x80 }

    /// Compares all but the time at which the readers began.
    package func hasPosition(of other: StreamCursor) -> Bool {
        var copy = self
        copy.begunAt = other.begunAt
        return copy == other
    }

    /// Moves back in the partitions in which it is beyond these offsets.
    package mutating func moveBack(to limits: [UInt64]) {
        for (partition, limit) in zip(offsets.indices, limits) {
            offsets[partition] = min(offsets[partition], limit)
        }
    }

    package static var blank: Self { Self(.blank, offsets: []) }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&layout)
        var (kind, value): (UInt8, UInt64) =
            switch search {
            case nil: (0, 0)
            case .since(let time): (1, time.milliseconds)
            case .last(let count): (2, UInt64(count))
            }
        var (head, gapBits) = (begunAt == nil ? kind : kind | Self.begunFlag, gaps.bits)
        wire.field(&head)
        wire.field(&value)
        kind = head & ~Self.begunFlag
        search =
            kind == 1
            ? .since(WallTime(milliseconds: value)) : kind == 2 ? .last(Int(clamping: value)) : nil
        wire.field(&gapBits)
        gaps = PartitionSet(bits: gapBits)
        wire.field(&atOldest)
        if wire.isReading { offsets = Array(repeating: 0, count: layout.partitions) }
        for index in offsets.indices { wire.field(&offsets[index]) }
        wire.field(&begunAt, if: head & Self.begunFlag != 0)
    }
}
