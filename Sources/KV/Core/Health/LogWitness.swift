import Base

/// Remembers how far each peer has synced its log, so that a peer can learn that its directory is
/// an old copy.
///
/// Owned by a `CopyCheck`, and saved by `NodeMemory`. One entry for each member that stores data.
package struct LogWitness: Equatable, Sendable {
    /// The synced length of one node's log.
    ///
    /// ```
    ///   process u64 | `LogMark` of that process | the highest `LogMark` of its earlier processes
    /// ```
    package struct Sighting: Equatable, Sendable {
        /// A random number, because a copy of a directory repeats its epochs.
        var process: UInt64 = 0
        var synced = LogMark.zero
        var earlier = LogMark.zero

        /// What the log held before `current` started.
        func mark(before current: UInt64) -> LogMark {
            process == current ? earlier : max(earlier, synced)
        }

        func encode(into writer: inout ByteWriter) {
            writer.append(bigEndian: process)
            synced.encode(into: &writer)
            earlier.encode(into: &writer)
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

    func encode(into writer: inout ByteWriter) {
        let nodes = sightings.keys.sorted()
        writer.append(nodeList: nodes)
        for node in nodes { self[node].encode(into: &writer) }
    }

    init(_ bytes: RawSpan, reader: inout ByteReader) throws(ByteShortage) {
        for node in try reader.readNodeList(bytes) {
            sightings[node] = try Sighting(bytes, reader: &reader)
        }
    }
}

extension LogWitness.Sighting {
    init(_ bytes: RawSpan, reader: inout ByteReader) throws(ByteShortage) {
        process = try reader.readUInt64(bytes)
        synced = try LogMark(bytes, reader: &reader)
        earlier = try LogMark(bytes, reader: &reader)
    }
}
