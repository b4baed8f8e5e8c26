import HummingbirdCore
import Logging
import NIOCore

/// Hummingbird's HTTP/1.1 connection, behind the handlers that read what precedes HTTP.
///
/// ```
///   socket -> FirstInputMeter -> ProxyHeaderHandler -> TLSHandler (optional)
///          -> RequestLineHandler -> RequestDecoder -> Hummingbird
/// ```
struct ClientChannel: ServerChildChannel {
    let http: HTTP1Channel
    let options: AdminOptions
    let connections: OpenConnections

    func setup(channel: any Channel, logger: Logger) -> EventLoopFuture<HTTP1Channel.Value> {
        connections.add(channel)
        return channel.eventLoop.makeCompletedFuture {
            let pipeline = channel.pipeline.syncOperations
            try pipeline.addHandler(FirstInputMeter(connections))
            try pipeline.addHandler(ProxyHeaderHandler(peer: channel.remoteAddress, options))
            if let tls = options.tls { try pipeline.addHandler(TLSHandler(tls)) }
            try pipeline.addHandler(RequestLineHandler())
        }.flatMap { http.setup(channel: channel, logger: logger) }.flatMap { value in
            // A server that is stopping drops the connections that it has not begun to handle, and
            // NIO traps if the writer of an open connection is freed.
            channel.closeFuture.whenComplete { _ in withExtendedLifetime(value) {} }
            return channel.eventLoop.makeCompletedFuture { try RequestDecoder.install(in: channel) }
                .flatMap { $0 }.map { value }
        }
    }

    func handle(value: HTTP1Channel.Value, logger: Logger) async {
        await http.handle(value: value, logger: logger)
    }
}
