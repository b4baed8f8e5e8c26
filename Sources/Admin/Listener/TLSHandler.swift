import EventLoops
import NIOCore

/// Runs TLS for one HTTP connection with the engine of the MQTT listeners, so that all listeners
/// have the same TLS options, errors and reloads.
///
/// Confined to its connection's event loop. Buffers at most one read and one incomplete record. The
/// idle timeout of the HTTP connection also bounds the handshake.
final class TLSHandler: ChannelDuplexHandler {
    typealias InboundIn = ByteBuffer
    typealias InboundOut = ByteBuffer
    typealias OutboundIn = IOData
    typealias OutboundOut = ByteBuffer

    /// The number of bytes that are encrypted at once.
    private static let pieceBytes = 64 << 10
    private static let plainRefusal =
        "HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain\r\nConnection: close\r\n\r\n"
        + "this port uses TLS; connect with https://\n"

    private let contexts: TLSContextStore
    private let engine = TLSEngine(TLSLimits())
    /// Nil before the first bytes arrive.
    private var session: Int32?
    private var input = ByteBuffer()
    /// True once further input is discarded.
    private var isInputEnded = false
    private var isShutDown = false

    init(_ contexts: TLSContextStore) { self.contexts = contexts }

    deinit { if let session { engine.close(session) } }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        guard !isInputEnded else { return }
        input.writeImmutableBuffer(unwrapInboundIn(data))
        if session == nil {
            let letters = UInt8(ascii: "A")...UInt8(ascii: "Z")
            if input.readableBytesView.first.map(letters.contains) == true {
                return refuse(with: ByteBuffer(string: Self.plainRefusal), context)
            }
            session = engine.open(contexts.current)
        }
        guard let session else { return refuse(with: ByteBuffer(), context) }
        let (event, plain) = decrypt(session)
        if case .failed = event { return refuse(with: takeOutput(), context) }
        // A reload may have revoked the client's certificate.
        if plain.readableBytes > 0,
            case .refused = engine.recheck(session, against: contexts.current)
        {
            return refuse(with: ByteBuffer(), context)
        }
        isInputEnded = engine.hasEnded(session)
        let output = takeOutput()
        if output.readableBytes > 0 { context.writeAndFlush(wrapOutboundOut(output), promise: nil) }
        if plain.readableBytes > 0 { context.fireChannelRead(wrapInboundOut(plain)) }
    }

    func write(context: ChannelHandlerContext, data: NIOAny, promise: EventLoopPromise<Void>?) {
        guard case .byteBuffer(var plain) = unwrapOutboundIn(data), let session, !isShutDown else {
            promise?.fail(ChannelError.ioOnClosedChannel)
            return
        }
        var records = ByteBuffer()
        while plain.readableBytes > 0,
            let piece = plain.readSlice(length: min(plain.readableBytes, Self.pieceBytes))
        {
            guard piece.withUnsafeReadableBytes({ engine.seal(session, $0) }),
                engine.finish(session)
            else {
                promise?.fail(ChannelError.ioOnClosedChannel)
                return context.close(promise: nil)
            }
            records.writeImmutableBuffer(takeOutput())
        }
        context.write(wrapOutboundOut(records), promise: promise)
    }

    func close(context: ChannelHandlerContext, mode: CloseMode, promise: EventLoopPromise<Void>?) {
        if mode != .input, let session, !isShutDown {
            isShutDown = true
            engine.shutDown(session)
            context.writeAndFlush(wrapOutboundOut(takeOutput()), promise: nil)
        }
        context.close(mode: mode, promise: promise)
    }

    private func decrypt(_ session: Int32) -> (event: TLSEvent, plain: ByteBuffer) {
        var event = TLSEvent.none
        var plain = ByteBuffer()
        let consumed = input.withUnsafeMutableReadableBytes { bytes in
            event = engine.receive(session, bytes)
            plain.writeBytes(UnsafeRawBufferPointer(rebasing: bytes[..<engine.plainCount(session)]))
            return engine.settle(session, bytes, consumed: plain.readableBytes)
        }
        input.moveReaderIndex(forwardBy: consumed)
        input.discardReadBytes()
        return (event, plain)
    }

    private func takeOutput() -> ByteBuffer {
        defer { engine.clearOutput() }
        return ByteBuffer(bytes: engine.output)
    }

    /// Sends the last bytes, such as an alert, and closes the connection.
    private func refuse(with bytes: ByteBuffer, _ context: ChannelHandlerContext) {
        (isInputEnded, isShutDown) = (true, true)
        context.writeAndFlush(wrapOutboundOut(bytes), promise: nil)
        context.close(promise: nil)
    }
}
