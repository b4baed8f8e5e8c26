import Base

/// From a `LargeIntake` to the loop that has offered a record (`largeWanted`): it has memory for
/// these bytes. Without bytes, it says that the offer still waits.
///
/// ```
///   largeWanted:  name | offset u32 | count u32
///   largePart:    name | offset u32 | form u8 | 0: bytes to the end, 1: ticket u32, 2: nothing
/// ```
/// A ticket is valid only within a node. Form 2 says that the record no longer exists.
package struct LargeWanted: Equatable, Sendable, WireRecord {
    enum PartForm: UInt8 { case bytes, ticket, gone }

    /// The most bytes that are requested from another node at once.
    static var windowBytesMax: Int { 4 << 20 }
    /// Each part shows the receiver that a slow link is alive.
    private static var partsPerWindow: Int { 8 }
    private static var partBytesMin: Int { 4 << 10 }
    private static var partBytesMax: Int { 64 << 10 }

    package var name: LargeName
    package var offset: Int
    package var count: Int

    package init(_ name: LargeName, offset: Int, count: Int) {
        self.name = name
        self.offset = offset
        self.count = count
    }

    package static var blank: Self { Self(.blank, offset: 0, count: 0) }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&name)
        wire.number(&offset, .u32)
        wire.number(&count, .u32)
    }

    /// Sends the wanted bytes of `record`, or says that it is gone. `start` is its offset within
    /// what was offered. `isLocal` tells whether the receiver is a loop of this node.
    package func respond(
        with record: LargeRecord?, at start: Int = 0, to receiver: WorkerAddress, isLocal: Bool,
        _ sendBuffer: SendBuffer
    ) {
        guard let record else { return send(.gone, at: 0, to: receiver, sendBuffer) { _ in } }
        guard count > 0 else { return }
        if isLocal, let ticket = sendBuffer.large?.deposit(record) {
            return send(.ticket, at: start, to: receiver, sendBuffer) {
                $0.append(bigEndian: ticket)
            }
        }
        record.withBytes { respond(withBytes: $0, at: start, to: receiver, sendBuffer) }
    }

    /// Sends a copy of those of `bytes` that are wanted.
    package func respond(
        withBytes bytes: UnsafeRawBufferPointer, at start: Int, to receiver: WorkerAddress,
        _ sendBuffer: SendBuffer
    ) {
        let end = min(offset + count, start + bytes.count)
        let step = min(max(count / Self.partsPerWindow, Self.partBytesMin), Self.partBytesMax)
        for first in stride(from: max(offset, start), to: end, by: step) {
            let part = bytes[first - start..<min(first + step, end) - start]
            send(.bytes, at: first, to: receiver, sendBuffer) {
                $0.append(UnsafeRawBufferPointer(rebasing: part))
            }
        }
    }

    private func send(
        _ form: PartForm, at offset: Int, to receiver: WorkerAddress, _ sendBuffer: SendBuffer,
        _ write: (inout ByteWriter) -> Void
    ) {
        sendBuffer.send(.largePart, to: receiver) { writer in
            name.encode(into: &writer)
            writer.append(bigEndian: UInt32(offset))
            writer.append(form.rawValue)
            write(&writer)
        }
    }
}
