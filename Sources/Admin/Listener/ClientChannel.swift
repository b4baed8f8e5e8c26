import Base
import HummingbirdCore
import Logging
import NIOCore

/// Hummingbird's HTTP/1.1 connection, behind the handlers that read what precedes HTTP.
///
/// ```
///   socket -> ProxyHeaderHandler -> TLSHandler (optional) -> RequestLineHandler -> Hummingbird
/// ```
struct ClientChannel: ServerChildChannel {
    let http: HTTP1Channel
    let options: AdminOptions
    let connections: OpenConnections

    func setup(channel: any Channel, logger: Logger) -> EventLoopFuture<HTTP1Channel.Value> {
        connections.add(channel)
        return channel.eventLoop.makeCompletedFuture {
            let pipeline = channel.pipeline.syncOperations
            try pipeline.addHandler(ProxyHeaderHandler(peer: channel.remoteAddress, options))
            if let tls = options.tls { try pipeline.addHandler(TLSHandler(tls)) }
            try pipeline.addHandler(RequestLineHandler())
        }.flatMap { http.setup(channel: channel, logger: logger) }
    }

    func handle(value: HTTP1Channel.Value, logger: Logger) async {
        await http.handle(value: value, logger: logger)
    }
}

/// The connections of one HTTP listener, so that it can close them when it stops. Shared by
/// threads; bounded by `AdminOptions.connectionsMax`.
final class OpenConnections: Sendable {
    private let channels = Guarded<[ObjectIdentifier: any Channel]>([:])

    func add(_ channel: any Channel) {
        let key = ObjectIdentifier(channel)
        channels.withLock { $0[key] = channel }
        channel.closeFuture.whenComplete { _ in self.channels.withLock { $0[key] = nil } }
    }

    func closeAll() {
        for channel in channels.withLock({ Array($0.values) }) { channel.close(promise: nil) }
    }
}
