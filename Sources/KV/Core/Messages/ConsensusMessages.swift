import Base

/// From the home of a replica to the place that orders its log: an entry to be proposed
/// (`entryProposal`).
///
/// ```
///  store u8 | range number u64 | entry to the end
/// ```
/// These messages never leave the node: they have no version.
package enum EntryProposal {
    package static func encode(
        _ range: RangeID, _ entry: UnsafeRawBufferPointer, into writer: inout ByteWriter
    ) {
        writer.append(rangeID: range)
        writer.append(entry)
    }
}

/// Back to the home: the next committed entry (`entryCommitted`), in the order of the log.
///
/// ```
///  store u8 | range number u64 | index u64 | term u64 | kind u8 (0 items, 1 members) | the entry,
///  or the group's members as they are now; to the end (empty: nothing to apply)
/// ```
package struct CommittedEntry: Equatable, Sendable {
    package var range: RangeID
    package var index: UInt64
    /// Term of the leader that proposed it.
    package var term: UInt64
    /// What follows are the members of the group after a change.
    package var isChangeOfMembers = false

    package init(range: RangeID, index: UInt64, term: UInt64) {
        self.range = range
        self.index = index
        self.term = term
    }

    package func encode(_ entry: [UInt8], into writer: inout ByteWriter) {
        writer.append(rangeID: range)
        writer.append(bigEndian: index)
        writer.append(bigEndian: term)
        writer.append(isChangeOfMembers ? 1 : 0)
        writer.append(entry)
    }

    package init(_ bytes: RawSpan, reader: inout ByteReader) throws(ByteShortage) {
        range = try reader.readRangeID(bytes)
        index = try reader.readUInt64(bytes)
        term = try reader.readUInt64(bytes)
        isChangeOfMembers = try reader.readUInt8(bytes) != 0
    }
}

/// Back to the home: an entry was not taken (`entryRefused`): nothing of it will ever be applied.
///
/// ```
///  store u8 | range number u64 | entry to the end
/// ```
package enum RefusedEntry {
    package static func encode(
        _ range: RangeID, _ entry: UnsafeRawBufferPointer, into writer: inout ByteWriter
    ) {
        writer.append(rangeID: range)
        writer.append(entry)
    }
}

/// Back to the home: whether its replica leads (`leadership`). Comes behind every entry of earlier
/// terms.
///
/// ```
///  store u8 | range number u64 | term u64 | leads u8 | leader's node u64, 0 if not known
///  clock's lead u64
/// ```
package struct Leadership: Equatable, Sendable {
    package var range: RangeID
    package var term: UInt64
    package var isHere: Bool
    package var leader: NodeID?
    /// If it leads: milliseconds by which this node's clock is ahead of most of the voters'.
    package var clockLead: UInt64 = 0

    package init(range: RangeID, term: UInt64, isHere: Bool, leader: NodeID?) {
        self.range = range
        self.term = term
        self.isHere = isHere
        self.leader = leader
    }

    package func encode(into writer: inout ByteWriter) {
        writer.append(rangeID: range)
        writer.append(bigEndian: term)
        writer.append(isHere ? 1 : 0)
        writer.append(bigEndian: leader?.rawValue ?? 0)
        writer.append(bigEndian: clockLead)
    }

    package init(_ bytes: RawSpan, reader: inout ByteReader) throws(ByteShortage) {
        range = try reader.readRangeID(bytes)
        term = try reader.readUInt64(bytes)
        isHere = try reader.readUInt8(bytes) != 0
        let node = try reader.readUInt64(bytes)
        leader = node == 0 ? nil : NodeID(node)
        clockLead = try reader.readUInt64(bytes)
    }
}

/// From the home: everything up to an entry lies in the state store (`entriesCovered`): the log may
/// begin behind it.
///
/// ```
///  store u8 | range number u64 | index u64 | term u64
/// ```
package struct CoveredEntries: Equatable, Sendable {
    package var range: RangeID
    package var index: UInt64
    package var term: UInt64

    package init(range: RangeID, index: UInt64, term: UInt64) {
        self.range = range
        self.index = index
        self.term = term
    }

    package func encode(into writer: inout ByteWriter) {
        writer.append(rangeID: range)
        writer.append(bigEndian: index)
        writer.append(bigEndian: term)
    }

    package init(_ bytes: RawSpan, reader: inout ByteReader) throws(ByteShortage) {
        range = try reader.readRangeID(bytes)
        index = try reader.readUInt64(bytes)
        term = try reader.readUInt64(bytes)
    }
}

/// From the home: it has a replica of a range, which contains everything up to an entry
/// (`replicaOpened`).
///
/// ```
///  covered entries | members | term history
/// ```
package struct OpenedReplica: Equatable, Sendable {
    package var covered: CoveredEntries
    package var members: GroupMembers
    package var history: TermHistory

    package init(covered: CoveredEntries, members: GroupMembers, history: TermHistory) {
        self.covered = covered
        self.members = members
        self.history = history
    }

    package func encode(into writer: inout ByteWriter) {
        covered.encode(into: &writer)
        members.encode(into: &writer)
        history.encode(into: &writer)
    }

    package init(_ bytes: RawSpan, reader: inout ByteReader) throws(ByteShortage) {
        covered = try CoveredEntries(bytes, reader: &reader)
        members = try GroupMembers(bytes, reader: &reader)
        history = try TermHistory(bytes, reader: &reader)
    }
}

/// From the home: questions wait until it is certain that its replica still leads (`readRequest`;
/// the index is 0). Back: it led after they had come (`readPermit`), and answers them once it has
/// applied the index.
///
/// ```
///  store u8 | range number u64 | number of the request u64 | index u64
/// ```
package struct ReadPermit: Equatable, Sendable {
    package var range: RangeID
    package var number: UInt64
    package var index: UInt64

    package init(range: RangeID, number: UInt64, index: UInt64 = 0) {
        self.range = range
        self.number = number
        self.index = index
    }

    package func encode(into writer: inout ByteWriter) {
        writer.append(rangeID: range)
        writer.append(bigEndian: number)
        writer.append(bigEndian: index)
    }

    package init(_ bytes: RawSpan, reader: inout ByteReader) throws(ByteShortage) {
        range = try reader.readRangeID(bytes)
        number = try reader.readUInt64(bytes)
        index = try reader.readUInt64(bytes)
    }
}
