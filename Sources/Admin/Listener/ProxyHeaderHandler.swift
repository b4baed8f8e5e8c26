import Base
import NIOCore
import NodeServices

/// Determines the client's address, from the PROXY header if the listener expects one. Confined to
/// its connection's event loop.
final class ProxyHeaderHandler: ChannelInboundHandler {
    typealias InboundIn = ByteBuffer
    typealias InboundOut = ByteBuffer

    private enum State {
        /// The header bytes received so far, bounded by the maximum size of a PROXY header.
        case reading(ByteBuffer)
        case passing
        case refused
    }

    private var state: State
    private(set) var origin: ConnectionOrigin

    init(peer: SocketAddress?, _ options: AdminOptions) {
        origin = ConnectionOrigin(address: peer?.ipAddress.flatMap { IPAddress($0) })
        origin.hasProxyHeader = options.proxyProtocol
        if !options.proxyProtocol {
            state = .passing
        } else if case .unixDomainSocket? = peer {
            state = .reading(ByteBuffer())
        } else {
            state = origin.address.map(options.trusts) == true ? .reading(ByteBuffer()) : .refused
        }
    }

    func channelRead(context: ChannelHandlerContext, data: NIOAny) {
        switch state {
        case .refused: context.close(promise: nil)
        case .passing: context.fireChannelRead(data)
        case .reading(var header):
            header.writeImmutableBuffer(unwrapInboundIn(data))
            read(header, context)
        }
    }

    private func read(_ header: ByteBuffer, _ context: ChannelHandlerContext) {
        switch header.withUnsafeReadableBytes({ ProxyHeader($0) }) {
        case .incomplete: state = .reading(header)
        case .invalid:
            state = .refused
            context.close(promise: nil)
        case .complete(let byteCount, let client):
            origin.address = client ?? origin.address
            state = .passing
            var rest = header
            rest.moveReaderIndex(forwardBy: byteCount)
            if rest.readableBytes > 0 { context.fireChannelRead(wrapInboundOut(rest)) }
        }
    }
}
