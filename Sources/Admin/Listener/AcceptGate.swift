import NIOCore

/// Keeps a listener from accepting while `OpenConnections` has no room. Confined to its event loop.
final class AcceptGate: ChannelOutboundHandler, Sendable {
    typealias OutboundIn = Never

    private let connections: OpenConnections

    init(_ connections: OpenConnections) { self.connections = connections }

    func read(context: ChannelHandlerContext) {
        if connections.accepts(on: context.channel) { context.read() }
    }
}
