import NIOCore

/// Reads the HTTP version of a connection's first request, which the HTTP decoder does not pass on.
/// Confined to its connection's event loop.
final class RequestLineHandler: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer

    private static let oldVersion = Array(" HTTP/1.0\r".utf8)

    /// The last bytes of the request line so far.
    private var tail: [UInt8] = []
    private var isLineComplete = false

    var isHTTP10: Bool { tail == Self.oldVersion }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        if !isLineComplete {
            let bytes = unwrapInboundIn(data).readableBytesView
            let line = bytes.prefix { $0 != UInt8(ascii: "\n") }
            tail = Array((tail + line.suffix(Self.oldVersion.count)).suffix(Self.oldVersion.count))
            isLineComplete = line.count < bytes.count
        }
        context.fireChannelRead(data)
    }
}
