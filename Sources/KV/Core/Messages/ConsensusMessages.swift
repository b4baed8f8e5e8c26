import Base

/// From a replica's home worker to the cluster loop: an entry to propose.
///
/// ```
///  entryProposal:   store u8 | range number u64 | entry to the end
///  markedProposal:  store u8 | range number u64 | flags u8 (1 transient, 2 deposited, 4 large)
///                   entry to the end, or its ticket u32 in the `BufferExchange`,
///                   or its ticket u32 in the `LargeMemory` and its `EntryStub`
/// ```
/// These messages never leave the node: they have no version.
package struct MarkedProposal {
    let range: RangeID
    /// Whether the entry holds only `TransientCommands` of this node.
    let isTransient: Bool
    var ticket: UInt32?
    var bodyTicket: UInt32?

    package init(range: RangeID, isTransient: Bool) {
        self.range = range
        self.isTransient = isTransient
    }

    package func encode(into writer: inout ByteWriter) {
        writer.append(rangeID: range)
        writer.append(
            UInt8(isTransient ? 1 : 0) | (ticket == nil ? 0 : 2) | (bodyTicket == nil ? 0 : 4))
        if let ticket = ticket ?? bodyTicket { writer.append(bigEndian: ticket) }
    }

    init(_ bytes: RawSpan, reader: inout ByteReader) throws(ByteShortage) {
        range = try reader.readRangeID(bytes)
        let flags = try reader.readUInt8(bytes)
        isTransient = flags & 1 != 0
        if flags & 2 != 0 { ticket = try reader.readUInt32(bytes) }
        if flags & 4 != 0 { bodyTicket = try reader.readUInt32(bytes) }
    }
}

/// To the home worker: the next committed entry (`entryCommitted`), in log order.
///
/// ```
///  store u8 | range number u64 | index u64 | term u64 | kind u8 (0 items, 1 members) | the entry,
///  or the group's members as they are now; to the end (empty: nothing to apply)
///  kind 2: in place of the entry, its ticket u32 in the `BufferExchange`
///  kind 3: its ticket u32 in the `LargeMemory`; kind 4: its `LogPlace` and its checksum u32
/// ```
package struct CommittedEntry: Equatable, Sendable {
    enum Large: Equatable {
        case deposited(UInt32)
        case stored(LogPlace, checksum: UInt32)
    }

    package var range: RangeID
    package var index: UInt64
    /// The term of the leader that proposed the entry.
    package var term: UInt64
    /// Whether the payload is the group's members after a configuration change.
    package var isMembershipChange = false
    var ticket: UInt32?
    var large: Large?

    var isByReference: Bool { if case .some = large { true } else { ticket != nil } }

    package init(range: RangeID, index: UInt64, term: UInt64) {
        self.range = range
        self.index = index
        self.term = term
    }

    package func encode(_ entry: [UInt8], into writer: inout ByteWriter) {
        writer.append(rangeID: range)
        writer.append(bigEndian: index)
        writer.append(bigEndian: term)
        if let ticket {
            writer.append(2)
            writer.append(bigEndian: ticket)
        } else if case .deposited(let ticket)? = large {
            writer.append(3)
            writer.append(bigEndian: ticket)
        } else if case .stored(let place, let checksum)? = large {
            writer.append(4)
            place.encode(into: &writer)
            writer.append(bigEndian: checksum)
        } else {
            writer.append(isMembershipChange ? 1 : 0)
            writer.append(entry)
        }
    }

    package init(_ bytes: RawSpan, reader: inout ByteReader) throws(ByteShortage) {
        range = try reader.readRangeID(bytes)
        index = try reader.readUInt64(bytes)
        term = try reader.readUInt64(bytes)
        let kind = try reader.readUInt8(bytes)
        isMembershipChange = kind == 1
        guard kind >= 2 else { return }
        if kind == 2 { ticket = try reader.readUInt32(bytes) }
        if kind == 3 { large = .deposited(try reader.readUInt32(bytes)) }
        if kind == 4 {
            let place = try LogPlace(bytes, reader: &reader)
            large = .stored(place, checksum: try reader.readUInt32(bytes))
        }
    }
}

/// To the home worker: an entry was rejected (`entryRefused`). No part of it will ever be applied.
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

/// To the home worker: whether its replica is the leader (`leadership`). Sent after every entry of
/// earlier terms.
///
/// ```
///  store u8 | range number u64 | term u64 | leads u8 | leader's node u64, 0 if not known
///  clock's lead u64
/// ```
package struct Leadership: Equatable, Sendable, WireRecord {
    package var range: RangeID
    package var term: UInt64
    package var isHere: Bool
    package var leader: NodeID?
    /// For a leader: the milliseconds by which this node's steady time is ahead of the cluster
    /// time.
    package var clockLead: Int64 = 0

    package init(range: RangeID, term: UInt64, isHere: Bool, leader: NodeID?) {
        self.range = range
        self.term = term
        self.isHere = isHere
        self.leader = leader
    }

    package static var blank: Self { Self(range: .blank, term: 0, isHere: false, leader: nil) }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&range)
        wire.field(&term)
        wire.lenientFlag(&isHere)
        wire.field(&leader, none: NodeID(0))
        wire.signed(&clockLead)
    }
}

/// From the home worker: the state store contains everything up to an entry (`entriesCovered`), so
/// the log may be compacted through it.
///
/// ```
///  store u8 | range number u64 | index u64 | term u64
/// ```
package struct CoveredEntries: Equatable, Sendable, WireRecord {
    package var range: RangeID
    package var index: UInt64
    package var term: UInt64

    package init(range: RangeID, index: UInt64, term: UInt64) {
        self.range = range
        self.index = index
        self.term = term
    }

    package static var blank: Self { Self(range: .blank, index: 0, term: 0) }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&range)
        wire.field(&index)
        wire.field(&term)
    }
}

/// From the home worker: it has opened a replica of a range, with state up to an entry
/// (`replicaOpened`).
///
/// ```
///  covered entries | members | term history | is candidate u8
/// ```
package struct OpenedReplica: Equatable, Sendable, WireRecord {
    package var covered: CoveredEntries
    package var members: GroupMembers
    package var history: TermHistory
    /// Whether the range was just split off one that this node leads, so that it campaigns at once.
    package var isCandidate = false

    package init(covered: CoveredEntries, members: GroupMembers, history: TermHistory) {
        self.covered = covered
        self.members = members
        self.history = history
    }

    package static var blank: Self {
        Self(covered: .blank, members: .blank, history: .blank)
    }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&covered)
        wire.field(&members)
        wire.field(&history)
        wire.lenientFlag(&isCandidate)
    }
}

/// A Raft read-index exchange. The home worker sends `readRequest`, with index 0, when queries need
/// confirmation that its replica is still the leader. The reply `readPermit` confirms that it was
/// leader after the queries arrived. They are served once `index` has been applied.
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
