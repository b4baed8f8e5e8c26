import Base
import MQTT
import Policy

/// A batch of PUBLISH packets and their common fields, encoded in one contiguous buffer. It is used
/// to send them to another worker, and to keep them until a member of a shared group or a direct
/// subscriber has sent its PUBACKs.
///
/// ```
///   | record size 4 | packet size 4 | count 2 | version 1 | QoS 1 |
///   | record with empty payload | PUBLISH | PUBLISH | ...
/// ```
/// The packets are stored as the publisher sent them. They differ only in topic, packet ID and
/// payload, and have no properties. The topic in the record is not used.
struct EncodedPublishBatch {
    private static var headerSize: Int { 12 }

    /// The offsets of one packet's parts in `packets`.
    struct Packet {
        /// The topic name, including its two length bytes.
        var topic: Range<Int>
        /// 0 for QoS 0.
        var packetID: Int
        var payload: Int
        /// The offset just past the payload.
        var end: Int
    }

    let version: ProtocolVersion
    let qos: QoS
    let count: Int
    /// The size of the largest packet in bytes.
    let packetSize: Int
    let packets: UnsafeRawBufferPointer
    private let record: UnsafeRawBufferPointer

    var publishedAt: WallTime {
        MessageRecordView(trusted: RawSpan(_unsafeBytes: record)).fields.publishedAt
    }

    /// Parses a batch that this process has written, without validation.
    init(_ bytes: UnsafeRawBufferPointer) {
        let end = Self.headerSize &+ Int(Self.load(bytes, 0, UInt32.self))
        packetSize = Int(Self.load(bytes, 4, UInt32.self))
        count = Int(Self.load(bytes, 8, UInt16.self))
        version = bytes[10] == 5 ? .v5 : .v311
        qos = QoS(rawValue: bytes[11]) ?? .atMostOnce
        record = UnsafeRawBufferPointer(rebasing: bytes[Self.headerSize..<end])
        packets = UnsafeRawBufferPointer(rebasing: bytes[end...])
    }

    /// Parses a batch received from another node. Returns nil unless every packet is complete and
    /// has the batch's QoS.
    init?(foreign bytes: UnsafeRawBufferPointer) {
        guard bytes.count >= Self.headerSize,
            Int(Self.load(bytes, 0, UInt32.self)) <= bytes.count - Self.headerSize
        else { return nil }
        self.init(bytes)
        guard Message.isRecord(RawSpan(_unsafeBytes: record)), isWhole else { return nil }
    }

    private var isWhole: Bool {
        var start = 0
        var found = 0
        while start < packets.count {
            guard
                case .frame(let header) = FixedHeader.decode(
                    RawSpan(_unsafeBytes: packets), offset: start, maximumPacketSize: packetSize),
                header.type == .publish, header.flags &>> 1 & 3 == qos.rawValue,
                header.body.count >= 2
            else { return false }
            let packet = packet(header)
            guard packet.payload <= packet.end, packet.topic.count > 2 else { return false }
            start = packet.end
            found &+= 1
        }
        return found == count && count > 0
            && (qos == .atMostOnce || count <= PacketIDOffsets.countMax)
    }

    private static func load<I: FixedWidthInteger & BitwiseCopyable>(
        _ bytes: UnsafeRawBufferPointer, _ offset: Int, _ type: I.Type
    ) -> I {
        I(bigEndian: bytes.loadUnaligned(fromByteOffset: offset, as: I.self))
    }

    /// The number of bytes that `write` needs. `message` is one of the packets, with an empty
    /// payload.
    static func size(_ message: borrowing Message, _ packets: UnsafeRawBufferPointer) -> Int {
        headerSize + message.recordSize + packets.count
    }

    static func write(
        _ packets: UnsafeRawBufferPointer, _ batch: PublishBatch, _ message: borrowing Message,
        _ version: ProtocolVersion, to destination: UnsafeMutableRawPointer
    ) {
        let size = message.recordSize
        destination.storeBytes(of: UInt32(truncatingIfNeeded: size).bigEndian, as: UInt32.self)
        destination.storeBytes(
            of: UInt32(truncatingIfNeeded: batch.packetSize).bigEndian, toByteOffset: 4,
            as: UInt32.self)
        destination.storeBytes(
            of: UInt16(truncatingIfNeeded: batch.count).bigEndian, toByteOffset: 8,
            as: UInt16.self)
        destination.storeBytes(of: version == .v5 ? 5 : 4, toByteOffset: 10, as: UInt8.self)
        destination.storeBytes(of: message.qos.rawValue, toByteOffset: 11, as: UInt8.self)
        message.writeRecord(to: destination + headerSize)
        guard let start = packets.baseAddress else { return }
        (destination + headerSize + size).copyMemory(from: start, byteCount: packets.count)
    }

    /// The packet that begins at offset `start`, or nil after the last one.
    @inline(__always)
    func packet(at start: Int) -> Packet? {
        let bytes = RawSpan(_unsafeBytes: packets)
        guard start < packets.count,
            case .frame(let header) = FixedHeader.decode(
                bytes, offset: start, maximumPacketSize: .max)
        else { return nil }
        return packet(header)
    }

    @inline(__always)
    private func packet(_ header: FixedHeader) -> Packet {
        let topic = Int(header.body.offset)
        let size = packets.loadUnaligned(fromByteOffset: topic, as: UInt16.self)
        let topicEnd = topic &+ 2 &+ Int(UInt16(bigEndian: size))
        let hasID = qos != .atMostOnce
        return Packet(
            topic: topic..<topicEnd, packetID: hasID ? topicEnd : 0,
            payload: topicEnd &+ (hasID ? 2 : 0) &+ (version == .v5 ? 1 : 0), end: header.body.end)
    }

    /// Calls `body` with each packet as a message, in order.
    func forEach(_ tenant: TenantSlot, _ body: (inout Message) -> Void) {
        let common = Message(record: record, tenant: tenant)
        let variant = FrameCache.variant(version, qos, retain: false)
        var start = 0
        while let packet = packet(at: start) {
            var message = Message(
                topic: UnsafeRawBufferPointer(rebasing: packets[packet.topic]),
                payload: UnsafeRawBufferPointer(rebasing: packets[packet.payload..<packet.end]),
                like: common)
            message.original = OriginalFrame(
                bytes: UnsafeRawBufferPointer(rebasing: packets[start..<packet.end]),
                variant: variant, packetIDOffset: packet.topic.upperBound - start)
            start = packet.end
            body(&message)
        }
    }
}
