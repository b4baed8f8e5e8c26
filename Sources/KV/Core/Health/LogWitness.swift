import Base

/// Remembers how far each peer has synced its log, so that a peer can learn that its directory is
/// an old copy.
///
/// Owned by a `CopyCheck`, and saved by `NodeMemory`. One entry for each member that stores data.
package struct LogWitness: Equatable, Sendable, WireRecord {
    /// The synced length of one node's log.
    ///
    /// ```
    ///   process u64 | `LogMark` of that process | the highest `LogMark` of its earlier processes
    /// ```
    package struct Sighting: Equatable, Sendable, WireRecord {
        /// A random number, because a copy of a directory repeats its epochs.
        var process: UInt64 = 0
        var synced = LogMark.zero
        var earlier = LogMark.zero

        /// What the log held before `current` started.
        func mark(before current: UInt64) -> LogMark {
            process == current ? earlier : max(earlier, synced)
        }

        package static var blank: Self { Self() }

        package mutating func code(_ wire: inout Wire) {
            wire.field(&process)
            wire.field(&synced)
            wire.field(&earlier)
        }
    }

    /// A node's own log, and the receiver's as that node remembers it.
    package typealias Report = (sender: Sighting, receiver: Sighting)

    private var sightings: [NodeID: Sighting] = [:]

    package init() {}

    subscript(node: NodeID) -> Sighting { sightings[node] ?? Sighting() }

    mutating func record(_ seen: Sighting, of node: NodeID) {
        sightings[node] = Sighting(
            process: seen.process, synced: seen.synced,
            earlier: self[node].mark(before: seen.process))
    }

    mutating func remove(_ node: NodeID) { sightings[node] = nil }

    package static var blank: Self { Self() }

    package mutating func code(_ wire: inout Wire) {
        var nodes = sightings.keys.sorted()
        wire.nodes(&nodes)
        for node in nodes { wire.field(&sightings[node, default: Sighting()]) }
    }
}
