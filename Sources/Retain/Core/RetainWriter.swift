import Base

/// Names the worker that fans out a retained message, so that the topic's next writer can wait for
/// it. It exists from `ClusterVersion.purges` on.
///
/// ```
///   1 + node ID modulo 16,383 (14 bits) | worker index (10 bits)
/// ```
/// These 24 bits fit into the reserved bytes of a stored message record. Two nodes can share a
/// name, and a writer then waits for both.
package struct RetainWriter: Equatable, Sendable, BitwiseCopyable {
    /// The writer of a message that nobody waits for.
    package static let unknown = RetainWriter(rawValue: 0)
    private static var workerBits: UInt32 { 10 }
    private static var nodeNames: UInt64 { 1 << 14 - 1 }
    /// The offsets of the reserved u8 and u16 in a record's header.
    private static var highOffset: Int { 3 }
    private static var lowOffset: Int { 30 }

    private let rawValue: UInt32

    private init(rawValue: UInt32) { self.rawValue = rawValue }

    package init(_ address: WorkerAddress) {
        let node = UInt32(address.node.rawValue % Self.nodeNames) + 1
        rawValue = node << Self.workerBits | UInt32(address.worker.rawValue)
    }

    package var worker: WorkerIndex { WorkerIndex(UInt16(rawValue % (1 << Self.workerBits))) }

    package func mayBe(on node: NodeID) -> Bool {
        self == RetainWriter(WorkerAddress(node: node, worker: worker))
    }

    init(_ bytes: RawSpan, _ reader: inout ByteReader) throws(ByteShortage) {
        rawValue = try reader.readUInt32(bytes) & 0xFF_FFFF
    }

    func encode(into writer: inout ByteWriter) { writer.append(bigEndian: rawValue) }

    // MARK: Stored records

    static func fits(recordBytes: Int) -> Bool { recordBytes >= lowOffset + 2 }

    init(storedIn record: RawSpan) {
        guard Self.fits(recordBytes: record.byteCount) else {
            self = .unknown
            return
        }
        let high = record.unsafeLoad(fromByteOffset: Self.highOffset, as: UInt8.self)
        let low = record.unsafeLoadUnaligned(fromByteOffset: Self.lowOffset, as: UInt16.self)
        rawValue = UInt32(high) << 16 | UInt32(UInt16(bigEndian: low))
    }

    /// `start` is the offset of the record in `value`.
    func store(in value: inout ByteWriter, recordAt start: Int) {
        guard self != .unknown else { return }
        value.patch(bigEndian: UInt8(rawValue >> 16), at: start + Self.highOffset)
        value.patch(bigEndian: UInt16(truncatingIfNeeded: rawValue), at: start + Self.lowOffset)
    }
}

extension RetainWriter: WireValue {
    package static func read(from wire: inout Wire) -> Self { wire.read(or: .unknown, Self.init) }
    package func write(to wire: inout Wire) { wire.write(encode) }
}
