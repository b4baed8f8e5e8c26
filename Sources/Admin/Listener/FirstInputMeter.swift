import NIOCore

/// Tells `OpenConnections` when a connection has sent more than a new one may buffer. It is the
/// first handler, and is confined to its connection's event loop.
final class FirstInputMeter: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer

    private let connections: OpenConnections
    private var bytesLeft: Int

    init(_ connections: OpenConnections) {
        self.connections = connections
        bytesLeft = connections.newConnectionBytes
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        guard bytesLeft >= 0 else { return context.fireChannelRead(data) }
        let channel = context.channel
        bytesLeft -= unwrapInboundIn(data).readableBytes
        // These bytes may complete the request head, so the decoder gets them first.
        context.fireChannelRead(data)
        if bytesLeft < 0 { connections.inputExceeded(channel) }
    }
}
