import Base
import EventLoops
import MQTT
import WebSocket

/// The buffers in which one loop frames the output of its WebSockets. They keep nothing from one
/// connection to the next.
struct WebSocketOutput: ~Copyable {
    /// The responses to the upgrade or to the control frames that are being handled.
    var control = ByteWriter(capacity: 256)
    /// The packets of one claim, while headers are put between them.
    private var unframed = ByteWriter()

    /// Gives each packet of a claim its own frame. MQTT does not require that, but Paho's C client
    /// leaves further packets of a frame unread until more bytes arrive. The last packet continues
    /// with `sharedCount` bytes that the worker appends afterwards.
    @inline(never)
    mutating func commitFrames(
        _ connection: ConnectionID, _ start: UnsafeMutableRawPointer, _ count: Int,
        sharedCount: Int, on loop: borrowing EventLoop
    ) {
        var rest = UnsafeRawBufferPointer(start: start, count: count)
        var claimed: UnsafeMutableRawPointer? = start - FrameEncoder.headerBytesMax
        while let packet = rest.baseAddress, !rest.isEmpty {
            var size = rest.count
            if case .frame(let whole) = FixedHeader.decode(
                RawSpan(_unsafeBytes: rest), offset: 0, maximumPacketSize: rest.count)
            {
                size = whole.totalSize
            }
            rest = UnsafeRawBufferPointer(rebasing: rest[size...])
            if claimed != nil, !rest.isEmpty {
                unframed.removeAll()
                unframed.append(rest)
                rest = unframed.bytes
            }
            let payloadCount = rest.isEmpty ? size + sharedCount : size
            let header = FrameEncoder.headerCount(payloadCount)
            let frame =
                claimed.take()
                ?? loop.claimOutput(connection, atLeast: header + size).baseAddress
                .unsafelyUnwrapped
            // For the first packet the ranges overlap, which copyMemory allows.
            (frame + header).copyMemory(from: packet, byteCount: size)
            FrameEncoder.writeHeader(payloadCount: payloadCount, at: frame)
            loop.commitOutput(connection, header + size)
        }
    }
}
