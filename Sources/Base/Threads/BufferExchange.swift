/// Passes large byte arrays between the threads of a process by reference. The sender deposits an
/// array and mails its ticket, and the receiver takes the array out.
///
/// Any thread may use it, and none waits. It holds at most `slotCount` arrays, and accepts no
/// further one beyond `bytesMax`. The sender then mails a copy instead.
package final class BufferExchange: @unchecked Sendable {
    private final class Buffer {
        let bytes: [UInt8]
        init(_ bytes: [UInt8]) { self.bytes = bytes }
    }

    package static let slotCount = 1_024
    package static let bytesMax: UInt64 = 64 << 20
    private static let nextSlotCell = 0
    private static let byteCountCell = 1

    /// A shorter array is cheaper to copy.
    package let bytesMin: Int
    /// Each is 0 or the address of a retained `Buffer`.
    private let slots = AtomicCells(count: slotCount)
    private let counters = AtomicCells(count: 2)

    package init(bytesMin: Int = 8 << 10) { self.bytesMin = bytesMin }

    deinit {
        for slot in 0..<Self.slotCount where !isEmpty { _ = take(UInt32(slot)) }
    }

    package var isEmpty: Bool { counters.load(Self.byteCountCell) == 0 }

    /// Returns the ticket, or nil if the array is short or there is no room.
    package func deposit(_ bytes: [UInt8]) -> UInt32? {
        guard bytes.count >= bytesMin, counters.load(Self.byteCountCell) < Self.bytesMax else {
            return nil
        }
        let slot = Int(counters.add(Self.nextSlotCell, 1) % UInt64(Self.slotCount))
        let buffer = Unmanaged.passRetained(Buffer(bytes))
        let address = UInt64(UInt(bitPattern: buffer.toOpaque()))
        var free: UInt64 = 0
        // The mail that carries the ticket orders these writes before the receiver's reads.
        guard slots.exchange(slot, expected: &free, desired: address) else {
            buffer.release()
            return nil
        }
        counters.add(Self.byteCountCell, UInt64(bytes.count))
        return UInt32(slot)
    }

    /// Returns nil if no array has this ticket.
    package func take(_ ticket: UInt32) -> [UInt8]? {
        guard ticket < Self.slotCount else { return nil }
        var address = slots.load(Int(ticket))
        guard let pointer = UnsafeRawPointer(bitPattern: UInt(address)),
            slots.exchange(Int(ticket), expected: &address, desired: 0)
        else { return nil }
        let bytes = Unmanaged<Buffer>.fromOpaque(pointer).takeRetainedValue().bytes
        counters.subtract(Self.byteCountCell, UInt64(bytes.count))
        return bytes
    }
}
