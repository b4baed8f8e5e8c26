import NIOCore

/// Tells `OpenConnections` what happens on a connection while no task reads it. It follows the HTTP
/// decoder, and is confined to its connection's event loop.
final class ConnectionWatch: ChannelInboundHandler, RemovableChannelHandler {
    typealias InboundIn = NIOAny

    private let connections: OpenConnections
    private var hasRead = false

    init(_ connections: OpenConnections) { self.connections = connections }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        if !hasRead { connections.headArrived(context.channel) }
        hasRead = true
        context.fireChannelRead(data)
    }

    func channelWritabilityChanged(context: ChannelHandlerContext) {
        connections.reviewOutput(context.channel)
        context.fireChannelWritabilityChanged()
    }

    func userInboundEventTriggered(context: ChannelHandlerContext, event: Any) {
        if event as? ChannelEvent == .inputClosed { connections.inputClosed(context.channel) }
        context.fireUserInboundEventTriggered(event)
    }
}
