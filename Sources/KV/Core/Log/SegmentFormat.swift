import Base

/// The cluster and node that wrote a log. Any other node rejects its segments.
package struct LogIdentity: Equatable, Sendable {
    package var cluster: ClusterID
    package var node: NodeID

    package init(cluster: ClusterID, node: NodeID) {
        self.cluster = cluster
        self.node = node
    }
}

/// The head of a segment file.
///
/// ```
/// head:     magic "ApusLog1" | format version u32 | segment number u64 | cluster id u64 u64
///           node u64 | size of the segment before u64 (0: none) | checksum u32 of all before
/// segment:  head | group | group ...          the first group holds the summary alone
/// ```
struct SegmentHead: Equatable {
    static let magic: [UInt8] = Array("ApusLog1".utf8)
    static let version: UInt32 = 1
    static let byteCount = 56

    var number: UInt64
    var identity: LogIdentity
    /// The size of the previous segment, used to detect that it was truncated later.
    var previousSize: UInt64

    init(number: UInt64, identity: LogIdentity, previousSize: UInt64) {
        self.number = number
        self.identity = identity
        self.previousSize = previousSize
    }

    /// Why a header could not be parsed.
    enum Fault: Error, Equatable {
        case damaged
        case newerVersion(UInt32)
    }

    init(_ bytes: RawSpan) throws(Fault) {
        guard bytes.byteCount >= Self.byteCount, bytes.extracting(0..<8).array == Self.magic else {
            throw .damaged
        }
        let version = Self.read(bytes, 8, as: UInt32.self)
        if version > Self.version { throw .newerVersion(version) }
        let sum = bytes.extracting(0..<(Self.byteCount - 4)).withUnsafeBytes {
            Checksum.crc32c($0)
        }
        guard version == Self.version, Self.read(bytes, Self.byteCount - 4, as: UInt32.self) == sum
        else { throw .damaged }
        number = Self.read(bytes, 12, as: UInt64.self)
        identity = LogIdentity(
            cluster: ClusterID(
                high: Self.read(bytes, 20, as: UInt64.self),
                low: Self.read(bytes, 28, as: UInt64.self)),
            node: NodeID(Self.read(bytes, 36, as: UInt64.self)))
        previousSize = Self.read(bytes, 44, as: UInt64.self)
    }

    private static func read<I: FixedWidthInteger & BitwiseCopyable>(
        _ bytes: RawSpan, _ offset: Int, as type: I.Type
    ) -> I {
        I(bigEndian: bytes.unsafeLoadUnaligned(fromByteOffset: offset, as: type))
    }

    func encode(into writer: inout ByteWriter) {
        let start = writer.count
        writer.append(Self.magic)
        writer.append(bigEndian: Self.version)
        writer.append(bigEndian: number)
        writer.append(bigEndian: identity.cluster.high)
        writer.append(bigEndian: identity.cluster.low)
        writer.append(bigEndian: identity.node.rawValue)
        writer.append(bigEndian: previousSize)
        writer.append(
            bigEndian: Checksum.crc32c(UnsafeRawBufferPointer(rebasing: writer.bytes[start...])))
    }
}

/// The header of a group: the records written by one write call.
///
/// ```
///   group:  magic "ApGr" | checksum u32 | length u32 (of records) | synced u64 | records | FF
/// ```
/// The checksum covers `length`, `synced` and the group's location: node, segment and offset.
/// `synced` is the size up to which the segment had been fsynced when the group was written. A
/// fault before that offset is corruption, not a torn write. The trailing FF distinguishes written
/// data from a part of the file that was never written and reads as zeros.
struct GroupHead: Equatable {
    static let magic: UInt32 = 0x4170_4772
    static let byteCount = 20
    static let trailer: [UInt8] = [0xFF]

    /// The size of the records that follow the header.
    var length: Int
    var synced: Int

    /// The size of the group including its header and trailer.
    var totalCount: Int { Self.byteCount + length + Self.trailer.count }

    /// The initial checksum value for the groups of a segment.
    static func seed(segment: UInt64, identity: LogIdentity) -> UInt32 {
        var writer = ByteWriter(capacity: 32)
        writer.append(bigEndian: identity.cluster.high)
        writer.append(bigEndian: identity.cluster.low)
        writer.append(bigEndian: identity.node.rawValue)
        writer.append(bigEndian: segment)
        return Checksum.crc32c(writer.bytes)
    }

    func encode(at offset: Int, seed: UInt32, into writer: inout ByteWriter) {
        let start = writer.count
        writer.append(bigEndian: Self.magic)
        writer.append(bigEndian: UInt32(0))
        writer.append(bigEndian: UInt32(length))
        writer.append(bigEndian: UInt64(synced))
        let fields = UnsafeRawBufferPointer(rebasing: writer.bytes[(start + 8)...])
        writer.patch(bigEndian: Self.sum(fields, at: offset, seed), at: start + 4)
    }

    /// Parses the header at an offset of a segment. Fails if there is no valid header there.
    init?(_ bytes: UnsafeRawBufferPointer, at offset: Int, seed: UInt32) {
        guard offset + Self.byteCount <= bytes.count,
            Self.word(bytes, offset) == Self.magic
        else { return nil }
        let fields = UnsafeRawBufferPointer(
            rebasing: bytes[(offset + 8)..<(offset + Self.byteCount)])
        guard Self.word(bytes, offset + 4) == Self.sum(fields, at: offset, seed) else { return nil }
        length = Int(Self.word(bytes, offset + 8))
        synced = Int(Self.word(bytes, offset + 12)) << 32 | Int(Self.word(bytes, offset + 16))
    }

    init(length: Int, synced: Int) {
        self.length = length
        self.synced = synced
    }

    private static func sum(
        _ fields: UnsafeRawBufferPointer, at offset: Int, _ seed: UInt32
    ) -> UInt32 {
        let position = withUnsafeBytes(of: UInt64(offset).bigEndian) {
            Checksum.crc32c($0, from: seed)
        }
        return Checksum.crc32c(fields, from: position)
    }

    private static func word(_ bytes: UnsafeRawBufferPointer, _ offset: Int) -> UInt32 {
        UInt32(bigEndian: bytes.loadUnaligned(fromByteOffset: offset, as: UInt32.self))
    }
}
