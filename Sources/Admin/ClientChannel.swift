import Base
import Broker
import HummingbirdCore
import Logging
import NIOCore

/// Hummingbird's HTTP/1.1 connection with a `PreambleHandler` in front of it.
struct ClientChannel: ServerChildChannel {
    let http: HTTP1Channel
    let options: AdminOptions
    let connections: OpenConnections

    func setup(channel: any Channel, logger: Logger) -> EventLoopFuture<HTTP1Channel.Value> {
        connections.add(channel)
        return channel.eventLoop.makeCompletedFuture {
            try channel.pipeline.syncOperations.addHandler(
                PreambleHandler(peer: channel.remoteAddress, options))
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

/// Reads what the HTTP decoder does not pass on: the PROXY header, and the HTTP version of the
/// first request. Confined to its connection's event loop.
final class PreambleHandler: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
    typealias InboundOut = ByteBuffer

    private enum State {
        /// The header bytes received so far, bounded by the maximum size of a PROXY header.
        case proxyHeader(ByteBuffer)
        /// The last bytes of the request line so far.
        case requestLine(tail: [UInt8])
        case passing
        case refused
    }

    private static let oldVersion = Array(" HTTP/1.0\r".utf8)

    private var state: State
    private(set) var origin: ConnectionOrigin

    init(peer: SocketAddress?, _ options: AdminOptions) {
        origin = ConnectionOrigin(address: peer?.ipAddress.flatMap { IPAddress($0) })
        origin.hasProxyHeader = options.proxyProtocol
        if !options.proxyProtocol {
            state = .requestLine(tail: [])
        } else if case .unixDomainSocket? = peer {
            state = .proxyHeader(ByteBuffer())
        } else {
            let isTrusted = origin.address.map(options.trusts) == true
            state = isTrusted ? .proxyHeader(ByteBuffer()) : .refused
        }
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        read(unwrapInboundIn(data), context)
    }

    private func read(_ bytes: ByteBuffer, _ context: ChannelHandlerContext) {
        switch state {
        case .refused: return context.close(promise: nil)
        case .proxyHeader(var header):
            header.writeImmutableBuffer(bytes)
            return readProxyHeader(header, context)
        case .requestLine(let tail):
            let line = bytes.readableBytesView.prefix { $0 != UInt8(ascii: "\n") }
            let end = Array(
                (tail + line.suffix(Self.oldVersion.count)).suffix(Self.oldVersion.count))
            origin.isHTTP10 = end == Self.oldVersion
            state = line.count < bytes.readableBytes ? .passing : .requestLine(tail: end)
        case .passing: break
        }
        context.fireChannelRead(wrapInboundOut(bytes))
    }

    private func readProxyHeader(_ header: ByteBuffer, _ context: ChannelHandlerContext) {
        switch header.withUnsafeReadableBytes({ ProxyHeader($0) }) {
        case .incomplete: state = .proxyHeader(header)
        case .invalid:
            state = .refused
            context.close(promise: nil)
        case .complete(let byteCount, let client):
            origin.address = client ?? origin.address
            state = .requestLine(tail: [])
            var rest = header
            rest.moveReaderIndex(forwardBy: byteCount)
            if rest.readableBytes > 0 { read(rest, context) }
        }
    }
}
