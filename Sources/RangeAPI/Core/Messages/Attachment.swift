import Base

/// Says where the large record of the next frame is. That frame has an empty record in its place.
///
/// ```
///   era u64 | number u64 | size u32      size 0: the number is a ticket of `LargeMemory`
/// ```
/// Otherwise the receiver fetches the record by its era and number, once it has the memory.
package struct Attachment: Equatable, Sendable, WireRecord {
    package var era: UInt64
    package var number: UInt64
    package var size: Int

    package static var blank: Self { Self(era: 0, number: 0, size: 0) }

    package var ticket: UInt32? { size == 0 ? UInt32(clamping: number) : nil }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&era)
        wire.field(&number)
        wire.number(&size, .u32)
    }
}

extension SendBuffer {
    /// The size from which a record is attached to its frame instead of being copied into it.
    package var attachedBytesMin: Int { versions.active.pullsLargeRecords ? largeBytesMin : .max }

    /// A worker reads no large message for a node that has this many bytes of pushes to fetch, and
    /// pushes no new one to a node with such a backlog. The messages wait in their queues.
    package var pushedBytesMax: Int { max(lateBytesMax / 4, 1) }

    /// The late offers at which messages without a queue are held up or dropped.
    package var lateBytesMax: Int {
        large.map { max($0.limit(of: .deliveries) / max(offers.workers, 1), 1) } ?? .max
    }

    /// Passes a record with the next frame to `address`, which the caller must send at once.
    package func attach(
        _ record: LargeRecord, to address: WorkerAddress, as purpose: RecordOffers.Purpose
    ) {
        let isLocal = address.node == offers.node
        // An earlier process may have had more workers. Mail to those is dropped.
        guard !isMuted, !isLocal || address.worker.rawValue < offers.workers else { return }
        let ticket = isLocal ? large?.deposit(record) : nil
        let attachment =
            ticket.map { Attachment(era: 0, number: UInt64($0), size: 0) }
            ?? offers.add(record, for: address, purpose)
        send(.attachment, to: address) { attachment.encode(into: &$0) }
    }
}
