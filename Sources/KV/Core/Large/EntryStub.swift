import Base
import Raft

/// Stands for a large entry in Raft's log and messages, so that Raft never holds its bytes.
///
/// ```
///   the entry's head and that of its only item | checksum of the whole entry u32
/// ```
/// The item's length reaches beyond the stub, so no real entry looks like one. The log on disk has
/// the real entry.
struct EntryStub: Equatable {
    @inline(__always)
    static var byteCount: Int { LogEntry.headSize + HostItem.headSize + 4 }

    let bytes: [UInt8]

    /// Returns nil unless the entry is one batch of commands, in a version that has stubs.
    init?(entry: UnsafeRawBufferPointer) {
        guard entry.count > Self.byteCount, Self.entryBytes(entry) == entry.count,
            Self.beginsWithBatch(entry)
        else { return nil }
        let checksum = Checksum.crc32c(entry).bigEndian
        bytes = Array(entry.prefix(Self.byteCount - 4)) + withUnsafeBytes(of: checksum, Array.init)
    }

    /// Returns nil if the payload is a real entry.
    init?(payload: [UInt8]) {
        guard payload.count == Self.byteCount, payload.withUnsafeBytes(Self.beginsWithBatch),
            payload.withUnsafeBytes(Self.entryBytes) > Self.byteCount
        else { return nil }
        bytes = payload
    }

    var entryBytes: Int { bytes.withUnsafeBytes(Self.entryBytes) }

    var checksum: UInt32 { bytes.suffix(4).reduce(0) { $0 << 8 | UInt32($1) } }

    private static func beginsWithBatch(_ entry: UnsafeRawBufferPointer) -> Bool {
        entry[LogEntry.headSize + 4] == EntryKind.commands.rawValue
            && ClusterVersion(rawValue: entry[0]).pullsLargeRecords
    }

    private static func entryBytes(_ entry: UnsafeRawBufferPointer) -> Int {
        let length = entry.loadUnaligned(fromByteOffset: LogEntry.headSize, as: UInt32.self)
        return LogEntry.headSize + 4 + Int(UInt32(bigEndian: length))
    }
}

extension RaftEntry {
    @inline(__always)
    var mayBeStub: Bool { payload.count == EntryStub.byteCount }

    var stub: EntryStub? { kind == .command ? EntryStub(payload: payload) : nil }
}

extension [RaftEntry] {
    /// The size of the payloads on disk.
    var storedByteCount: UInt64 {
        reduce(0) { $0 + UInt64($1.stub?.entryBytes ?? $1.payload.count) }
    }
}
