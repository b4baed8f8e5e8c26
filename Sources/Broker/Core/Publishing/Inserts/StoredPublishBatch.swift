import Base
import MQTT

/// The packets of a `PublishBatch` at QoS 1 or 2 that have not been encoded for their persistent
/// session yet. Points into the bytes that are being read.
struct StoredPublishBatch {
    private var packets: UnsafeRawBufferPointer
    private(set) var count: Int
    /// The bytes between topic and payload: the packet ID and, in MQTT 5, the empty properties.
    private let gap: Int

    /// The packets must have been validated against `first`.
    init(_ packets: UnsafeRawBufferPointer, count: Int, like first: PublishPacket) {
        self.packets = packets
        self.count = count
        gap = Int(first.payload.offset) - first.topic.end
    }

    /// Removes the first packet and returns its message, whose other fields are those of `common`.
    @inline(__always)
    mutating func removeFirst(like common: borrowing Message) -> Message {
        guard
            case .frame(let header) = FixedHeader.decode(
                RawSpan(_unsafeBytes: packets), offset: 0, maximumPacketSize: packets.count)
        else { invariantFailed("a batch lacks \(count) of its packets") }
        let body = UnsafeRawBufferPointer(rebasing: packets[header.body.range])
        let topicEnd = 2 + Int(UInt16(bigEndian: body.loadUnaligned(as: UInt16.self)))
        packets = UnsafeRawBufferPointer(rebasing: packets[header.totalSize...])
        count -= 1
        return Message(
            topic: UnsafeRawBufferPointer(rebasing: body[..<topicEnd]),
            payload: UnsafeRawBufferPointer(rebasing: body[(topicEnd + gap)...]), like: common)
    }
}
