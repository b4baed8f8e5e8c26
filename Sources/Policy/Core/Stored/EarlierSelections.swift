import Base

/// The former definitions of a sink, by which it selects and maps the messages that it had queued
/// under them. It is a part of the sink's record, from `ClusterVersion.keepsSinkSelection`.
///
/// ```
///   queue:     1 ... 50 | 51 ... 80 | 81 ...
///   follows:   entry 0  | entry 1   | the sink's definition
///
///   count u8, and for each entry: count u8, (incarnation u64, sequence u64) ... | JSON bytes32
/// ```
/// An entry outlasts its messages, until a later one needs its place. A bridge uses it for messages
/// that an old filter has queued after the change.
package struct EarlierSelections: Equatable, Sendable, WireRecord {
    /// The newest message that one queue had when a definition was replaced.
    package struct QueueEnd: Equatable, Sendable, WireRecord {
        /// A queue that is created again repeats sequence numbers, and has another incarnation.
        package var incarnation: UInt64
        package var sequence: UInt64

        package init(incarnation: UInt64, sequence: UInt64) {
            self.incarnation = incarnation
            self.sequence = sequence
        }

        package static var blank: Self { Self(incarnation: 0, sequence: 0) }

        package mutating func code(_ wire: inout Wire) {
            wire.field(&incarnation)
            wire.field(&sequence)
        }
    }

    /// A replaced definition, with one end for each partition.
    package struct Entry: Equatable, Sendable, WireRecord {
        package var ends: [QueueEnd] = []
        package var definition: [UInt8] = []

        package static var blank: Self { Self() }

        package mutating func code(_ wire: inout Wire) {
            wire.list(&ends, .u8)
            wire.bytes32(&definition)
        }
    }

    /// Bounds the record, because a definition may have 48 KiB.
    package static let countMax = 8

    /// Oldest first.
    package private(set) var entries: [Entry] = []

    package init() {}

    /// The entry that `append` would remove.
    package var displaced: Entry? { entries.count < Self.countMax ? nil : entries.first }

    package mutating func append(_ definition: [UInt8], until ends: [QueueEnd]) {
        entries = entries.suffix(Self.countMax - 1) + [Entry(ends: ends, definition: definition)]
    }

    /// For each entry, the last sequence number to which it applies in one queue, or 0 for none.
    package func lastSequences(partition: Int, incarnation: UInt64) -> [UInt64] {
        entries.map { $0.ends[partition] }.map { $0.incarnation == incarnation ? $0.sequence : 0 }
    }

    func isValid(partitions: Int) -> Bool {
        (1...Self.countMax).contains(entries.count)
            && entries.allSatisfy { $0.ends.count == partitions }
    }

    package static var blank: Self { Self() }

    package mutating func code(_ wire: inout Wire) { wire.list(&entries, .u8) }
}
