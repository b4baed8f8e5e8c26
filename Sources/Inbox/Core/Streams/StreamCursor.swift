import Base

/// A reader's position in every partition of a stream.
package struct StreamCursor: Equatable, Sendable {
    /// A start that has yet to be found. Meanwhile, the offsets are the ends of the partitions at
    /// the time of the subscription.
    package enum Search: Equatable, Sendable {
        case since(WallTime)
        case last(Int)
    }

    package let layout: StreamLayout
    /// The next offset of each partition.
    package internal(set) var offsets: [UInt64]
    /// Bit n is set if the next message of partition n follows a gap.
    package internal(set) var gaps: UInt64 = 0
    /// Bit n is set while the reader looks for the oldest message of partition n. What is trimmed
    /// until then is no gap.
    var atOldest: UInt64 = 0
    package internal(set) var search: Search?

    /// Returns nil if the start names a position that the stream has never had. `ends` has the next
    /// offset of each partition.
    package init?(_ layout: StreamLayout, at start: StreamStart, ends: [UInt64]) {
        self.layout = layout
        offsets = ends
        switch start {
        case .earliest: offsets = ends.map { _ in 0 }
        case .afterDeleted:
            offsets = ends.map { _ in 0 }
            gaps = .max
        case .latest: break
        case .since(let time): search = .since(time)
        case .last(let count): search = .last(count)
        case .after(let named):
            guard named.allSatisfy({ ends.indices.contains($0) && $1 < ends[$0] }) else {
                return nil
            }
            offsets = ends.indices.map { named[$0].map { $0 + 1 } ?? 0 }
        }
        for partition in offsets.indices where offsets[partition] == 0 {
            atOldest |= 1 << partition
        }
    }

    func encode(into writer: inout ByteWriter) {
        layout.encode(into: &writer)
        let (kind, value): (UInt8, UInt64) =
            switch search {
            case nil: (0, 0)
            case .since(let time): (1, time.milliseconds)
            case .last(let count): (2, UInt64(count))
            }
        writer.append(kind)
        for field in [value, gaps, atOldest] + offsets { writer.append(bigEndian: field) }
    }

    init(_ fields: inout FieldReader) {
        layout = StreamLayout(&fields)
        let kind = fields.u8()
        let value = fields.u64()
        search =
            kind == 1
            ? .since(WallTime(milliseconds: value)) : kind == 2 ? .last(Int(clamping: value)) : nil
        gaps = fields.u64()
        atOldest = fields.u64()
        offsets = (0..<layout.partitions).map { _ in fields.u64() }
    }
}
