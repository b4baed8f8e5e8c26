import Base

/// The kinds of item in a range's log. A replica's queue holds these and some additional kinds.
package enum EntryKind: UInt8, Sendable, CaseIterable {
    /// A `CommandEnvelope` with its commands.
    case commands = 1
    /// Runs the work that is due by range time. No payload.
    case due = 2
    /// Splits the range: new range's number u64, key length u32, key, and optionally the
    /// boundary version u64 that the range must have.
    case split = 3
    /// Fences a node's epochs up to the given one: node u64, epoch u64.
    case fence = 4
    /// Starts a node epoch: node u64, epoch u64. The `system` range decides this. In other ranges
    /// the item tells that node's replica the current range time (`RangeClock`).
    case begin = 5
    /// Makes every replica compute a checksum of its state: node epoch u64, number u64. Alone in
    /// its entry.
    case verify = 8
    /// Not in the log: a `Query`.
    case query = 64
    /// Not in the log: kind of message u8, then a `MachineMessage`.
    case message = 65
    /// Not in the log: a `CommittedEntry`.
    case committed = 66
    /// Not in the log: the items of an entry that consensus rejected.
    case refused = 67
    /// Not in the log: a `Leadership`.
    case leadership = 68
    /// Not in the log: a `ReadPermit`.
    case permit = 69
    /// Not in the log: a request to checkpoint everything applied so far.
    case checkpointRequest = 70
    /// Not in the log: kind of message u8, then the message that replaces or removes the replica.
    case replacement = 71
    /// Not in the log: an `OwnerResyncDone`.
    case ownerResync = 72
    /// Not in the log: a batch of commands in a `LargeRecord` that the queue holds. No payload.
    case largeCommands = 73
}

/// One item of a replica's queue, or of a log entry.
///
/// ```
///  length u32 (of what follows) | kind u8 | from (node u64, worker u16) | payload
/// ```
struct HostItem {
    static var headSize: Int { 15 }

    var kind: EntryKind
    var from: WorkerAddress
    /// The payload's range within the bytes that the item was read from.
    var payload: ByteRange

    init(_ bytes: RawSpan, reader: inout ByteReader) throws(ByteShortage) {
        let whole = try reader.takeLengthPrefixed32(bytes)
        var inner = ByteReader(offset: Int(whole.offset), end: whole.end)
        guard let kind = EntryKind(rawValue: try inner.readUInt8(bytes)) else {
            throw ByteShortage()
        }
        self.kind = kind
        from = try inner.readWorkerAddress(bytes)
        payload = try inner.take(inner.remaining)
    }

    static func append(
        _ kind: EntryKind, from address: WorkerAddress, to writer: inout ByteWriter,
        _ write: (inout ByteWriter) -> Void
    ) {
        let start = writer.count
        writer.append(bigEndian: UInt32(0))
        writer.append(kind.rawValue)
        writer.append(address: address)
        write(&writer)
        let size = writer.count - start - 4
        writer.patch(bigEndian: UInt32(truncatingIfNeeded: size), at: start)
    }
}

/// One entry of a range's log: the items that the leader's host collected in one turn.
///
/// ```
///  cluster version u8 | leader's time u64 | item item ...
/// ```
/// The version is the one that the items need. It is how a range learns of a new active version,
/// at the same index on every replica.
enum LogEntry {
    /// The size of an entry without items.
    static let headSize = 9

    static func begin(_ writer: inout ByteWriter, version: ClusterVersion, time: WallTime) {
        writer.append(version.rawValue)
        writer.append(bigEndian: time.milliseconds)
    }

    /// Makes an entry that has been begun require at least `version`.
    static func raise(_ writer: inout ByteWriter, to version: ClusterVersion) {
        if writer.bytes[0] < version.rawValue { writer.patch(bigEndian: version.rawValue, at: 0) }
    }

    static func readHead(
        _ bytes: RawSpan, _ reader: inout ByteReader
    ) throws(ByteShortage) -> (version: ClusterVersion, time: WallTime) {
        let version = ClusterVersion(rawValue: try reader.readUInt8(bytes))
        guard version.isValid else { throw ByteShortage() }
        return (version, WallTime(milliseconds: try reader.readUInt64(bytes)))
    }

    static func forEachItem(
        in bytes: RawSpan, from offset: Int, _ replica: RangeReplica, _ body: (HostItem) -> Void
    ) {
        var reader = ByteReader(offset: offset, end: bytes.byteCount)
        do throws(ByteShortage) {
            if offset == 0 { _ = try readHead(bytes, &reader) }
            while !reader.isAtEnd { body(try HostItem(bytes, reader: &reader)) }
        } catch {
            invariantFailed(
                "an entry of \(replica.descriptor.id) is damaged at \(reader.offset) of "
                    + "\(bytes.byteCount)")
        }
    }

    /// Whether a `CommittedEntry` splits its range. Such an entry contains no other item.
    static func isSplit(_ bytes: RawSpan) -> Bool {
        var reader = ByteReader(bytes)
        do throws(ByteShortage) {
            let entry = try CommittedEntry(bytes, reader: &reader)
            if entry.isMembershipChange || reader.isAtEnd { return false }
            _ = try readHead(bytes, &reader)
            return try HostItem(bytes, reader: &reader).kind == .split
        } catch {
            return false
        }
    }
}
