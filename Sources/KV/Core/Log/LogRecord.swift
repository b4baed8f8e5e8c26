import Base

/// An index of a range's log with the term of its entry.
package struct LogPosition: Equatable, Sendable {
    package var index: UInt64
    package var term: UInt64

    package init(index: UInt64, term: UInt64) {
        self.index = index
        self.term = term
    }

    package static let zero = LogPosition(index: 0, term: 0)
}

/// The Raft hard state that a replica must persist to be a safe voter.
package struct StoredVote: Equatable, Sendable {
    /// The ID of the range's replica on this node. IDs increase, and a removed ID is never reused.
    package var replica: UInt64
    package var term: UInt64
    /// The replica that this one voted for in `term`, or 0 for none.
    package var vote: UInt64
    /// An index known to be committed. It may lag behind the real commit index.
    package var commit: UInt64

    package init(replica: UInt64, term: UInt64, vote: UInt64, commit: UInt64) {
        self.replica = replica
        self.term = term
        self.vote = vote
        self.commit = commit
    }
}

/// One parsed record of the entry log. Entries are referenced, not copied.
///
/// ```
///   record:   checksum u32 | length u32 (of the body) | type u8 | version u8 | body
/// ```
/// The checksum covers everything after it.
enum LogRecord: Equatable {
    static let headBytes = 10
    static let version: UInt8 = 1

    /// Entries from an index on. They replace any entries at or after that index.
    case entries(RangeID, first: UInt64, count: Int, lastTerm: UInt64, body: ByteRange)
    case vote(RangeID, StoredVote)
    /// Everything up to here is in the state store.
    case compacted(RangeID, LogPosition)
    /// The log restarts after a snapshot.
    case reset(RangeID, LogPosition)
    /// The replica was removed. `applied` is its last applied entry, or zero if unknown.
    case removed(RangeID, replica: UInt64, applied: LogPosition)
    /// The state of every range, written at the beginning of a segment.
    case summary(ByteRange)

    enum Kind: UInt8 {
        case entries = 1
        case vote = 2
        case compacted = 3
        case reset = 4
        case removed = 5
        case summary = 6
    }

    /// Whether this record makes earlier entries unnecessary.
    var frees: Bool {
        switch self {
        case .compacted, .reset, .removed: true
        case .entries, .vote, .summary: false
        }
    }

    /// Parses the next record. The checksum is verified if `isChecked` is true.
    init(
        _ bytes: RawSpan, reader: inout ByteReader, isChecked: Bool
    ) throws(ByteShortage) {
        let start = reader.offset
        let checksum = try reader.readUInt32(bytes)
        let length = Int(try reader.readUInt32(bytes))
        let kind = Kind(rawValue: try reader.readUInt8(bytes))
        let version = try reader.readUInt8(bytes)
        let body = try reader.take(length)
        if isChecked {
            let sum = bytes.extracting((start + 4)..<body.end).withUnsafeBytes {
                Checksum.crc32c($0)
            }
            guard sum == checksum else { throw ByteShortage() }
        }
        guard let kind, version == Self.version else { throw ByteShortage() }
        var fields = ByteReader(offset: Int(body.offset), end: body.end)
        self = try Self.decode(kind, bytes, &fields)
    }

    private static func decode(
        _ kind: Kind, _ bytes: RawSpan, _ fields: inout ByteReader
    ) throws(ByteShortage) -> LogRecord {
        if kind == .summary { return .summary(try fields.take(fields.remaining)) }
        let range = try fields.readRangeID(bytes)
        switch kind {
        case .entries:
            let first = try fields.readUInt64(bytes)
            let count = Int(try fields.readUInt32(bytes))
            let lastTerm = try fields.readUInt64(bytes)
            return .entries(
                range, first: first, count: count, lastTerm: lastTerm,
                body: try fields.take(fields.remaining))
        case .vote: return .vote(range, try StoredVote(bytes, reader: &fields))
        case .compacted: return .compacted(range, try LogPosition(bytes, reader: &fields))
        case .reset: return .reset(range, try LogPosition(bytes, reader: &fields))
        case .removed, .summary:
            let replica = try fields.readUInt64(bytes)
            return .removed(
                range, replica: replica,
                applied: fields.isAtEnd ? .zero : try LogPosition(bytes, reader: &fields))
        }
    }
}

extension LogPosition {
    init(_ bytes: RawSpan, reader: inout ByteReader) throws(ByteShortage) {
        index = try reader.readUInt64(bytes)
        term = try reader.readUInt64(bytes)
    }

    func encode(into writer: inout ByteWriter) {
        writer.append(bigEndian: index)
        writer.append(bigEndian: term)
    }
}

extension StoredVote {
    init(_ bytes: RawSpan, reader: inout ByteReader) throws(ByteShortage) {
        replica = try reader.readUInt64(bytes)
        term = try reader.readUInt64(bytes)
        vote = try reader.readUInt64(bytes)
        commit = try reader.readUInt64(bytes)
    }

    func encode(into writer: inout ByteWriter) {
        writer.append(bigEndian: replica)
        writer.append(bigEndian: term)
        writer.append(bigEndian: vote)
        writer.append(bigEndian: commit)
    }
}
