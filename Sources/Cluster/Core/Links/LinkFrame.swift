import Base

/// The types of frames that are sent on a link after the handshake.
///
/// ```
///   length u32 (of what follows) | check u32 (CRC32C of what follows it) | kind u8 | body
/// ```
package enum LinkFrameKind: UInt8, Sendable, CaseIterable {
    /// The initiator's first frame. Body: the stream ID (u64) to which its sequence numbers belong.
    case begin = 1
    /// A reliable block. Body: worker u16, sequence number u64, bytes.
    case block = 2
    /// A best-effort block, which has no sequence number and may be dropped. Body: worker u16,
    /// bytes.
    case bestEffort = 3
    /// A cumulative acknowledgement from the acceptor. Body: worker u16, sequence number u64. That
    /// worker has received all blocks up to the number.
    case confirm = 4
    /// From the acceptor: it has no state for the earlier blocks, so the initiator must start a new
    /// stream.
    case forgotten = 5
    /// A heartbeat, in either direction. It has no body.
    case beat = 6
}

/// A parsed frame whose body remains in the input buffer.
///
/// Frames have a checksum, because that of TCP misses some corruption.
package struct LinkFrame: Equatable {
    package var kind: LinkFrameKind
    /// Zero if the frame kind has no such field.
    package var worker = WorkerIndex(0)
    package var number: UInt64 = 0
    /// The range of the body, relative to the start of the frame.
    package var body: Range<Int>
}

extension LinkFrame {
    /// The size of the length, checksum and kind fields.
    static let headSize = 9
    /// The size of the header of a reliable block's frame.
    package static let blockHeadSize = headSize + 10

    /// Writes the header of a reliable block whose body is already in `frame`.
    static func seal(
        _ frame: UnsafeMutableRawBufferPointer, to worker: WorkerIndex, number: UInt64
    ) {
        let start = frame.baseAddress.unsafelyUnwrapped
        start.storeBytes(of: LinkFrameKind.block.rawValue, toByteOffset: 8, as: UInt8.self)
        start.storeBytes(of: worker.rawValue.bigEndian, toByteOffset: 9, as: UInt16.self)
        start.storeBytes(of: number.bigEndian, toByteOffset: 11, as: UInt64.self)
        let check = Checksum.crc32c(UnsafeRawBufferPointer(rebasing: frame[8...]))
        start.storeBytes(of: UInt32(frame.count - 4).bigEndian, as: UInt32.self)
        start.storeBytes(of: check.bigEndian, toByteOffset: 4, as: UInt32.self)
    }

    /// Appends a frame. If `body` is given, appends only the header, and the caller must send
    /// `body` directly after it.
    static func append(
        _ kind: LinkFrameKind, worker: WorkerIndex? = nil, number: UInt64? = nil,
        before body: UnsafeRawBufferPointer = UnsafeRawBufferPointer(start: nil, count: 0),
        to bytes: inout ByteWriter
    ) {
        let start = bytes.count
        bytes.append(bigEndian: UInt64(0))
        bytes.append(kind.rawValue)
        if let worker { bytes.append(bigEndian: worker.rawValue) }
        if let number { bytes.append(bigEndian: number) }
        let size = bytes.count - start + body.count
        let head = UnsafeRawBufferPointer(rebasing: bytes.bytes[(start + 8)...])
        let check = Checksum.crc32c(body, from: Checksum.crc32c(head))
        bytes.patch(bigEndian: UInt32(size - 4), at: start)
        bytes.patch(bigEndian: check, at: start + 4)
    }

    /// Parses the frame at the start of `bytes`.
    package static func parse(
        _ bytes: UnsafeRawBufferPointer, bytesMax: Int
    ) -> LinkParse<LinkFrame> {
        guard bytes.count >= 4 else { return .incomplete }
        let size = 4 + Int(load(bytes, 0, UInt32.self))
        guard size >= headSize, size <= bytesMax else { return .damaged }
        guard bytes.count >= size else { return .incomplete }
        let checked = UnsafeRawBufferPointer(rebasing: bytes[8..<size])
        guard Checksum.crc32c(checked) == load(bytes, 4, UInt32.self),
            let kind = LinkFrameKind(rawValue: bytes[8])
        else { return .damaged }
        return parse(kind, bytes, size)
    }

    private static func parse(
        _ kind: LinkFrameKind, _ bytes: UnsafeRawBufferPointer, _ size: Int
    ) -> LinkParse<LinkFrame> {
        var frame = LinkFrame(kind: kind, body: headSize..<size)
        let hasWorker: Bool
        let hasNumber: Bool
        switch kind {
        case .block, .confirm: (hasWorker, hasNumber) = (true, true)
        case .bestEffort: (hasWorker, hasNumber) = (true, false)
        case .begin: (hasWorker, hasNumber) = (false, true)
        case .forgotten, .beat: (hasWorker, hasNumber) = (false, false)
        }
        var offset = headSize
        guard size >= offset + (hasWorker ? 2 : 0) + (hasNumber ? 8 : 0) else { return .damaged }
        if hasWorker {
            frame.worker = WorkerIndex(load(bytes, offset, UInt16.self))
            offset += 2
        }
        if hasNumber {
            frame.number = load(bytes, offset, UInt64.self)
            offset += 8
        }
        frame.body = offset..<size
        return .whole(frame, size: size)
    }

    static func load<I: FixedWidthInteger & BitwiseCopyable>(
        _ bytes: UnsafeRawBufferPointer, _ offset: Int, _ type: I.Type
    ) -> I { I(bigEndian: bytes.loadUnaligned(fromByteOffset: offset, as: type)) }
}
