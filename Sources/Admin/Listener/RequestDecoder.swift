import NIOCore
import NIOHTTP1

/// Decodes a connection's requests, also after one of them has offered an upgrade.
///
/// Java's `HttpClient` and `curl --http2` offer HTTP/2 with every request, and go on with HTTP/1.1
/// when the server ignores that. SwiftNIO's decoder stops for good after an offer, so it is
/// replaced each time. Confined to its connection's event loop.
final class RequestDecoder: ByteToMessageDecoder {
    typealias InboundOut = HTTPServerRequestPart

    /// Follows the decoder in the pipeline, and sees the requests that it passes on.
    private final class OfferWatch: ChannelInboundHandler {
        typealias InboundIn = HTTPServerRequestPart

        private var isOffer = false
        /// Whether the last thing decoded is the end of a request with an offer.
        var isAfterOffer = false

        private static func offersUpgrade(_ headers: HTTPHeaders) -> Bool {
            headers["upgrade"].contains { !$0.isEmpty }
                && ["connection", "proxy-connection"].contains { name in
                    headers[canonicalForm: name].contains { $0.lowercased() == "upgrade" }
                }
        }

        func channelRead(context: ChannelHandlerContext, data: NIOAny) {
            switch unwrapInboundIn(data) {
            case .head(let head):
                isOffer = head.method == .CONNECT || Self.offersUpgrade(head.headers)
                isAfterOffer = false
            case .body: break
            case .end: isAfterOffer = isOffer
            }
            context.fireChannelRead(data)
        }
    }

    private let watch = OfferWatch()
    private var decoder = RequestDecoder.makeDecoder()

    /// Takes the place of the decoder that Hummingbird has added. Call before the first read.
    static func install(in channel: any Channel) throws -> EventLoopFuture<Void> {
        let pipeline = channel.pipeline.syncOperations
        let old = try pipeline.handler(type: ByteToMessageHandler<HTTPRequestDecoder>.self)
        let new = RequestDecoder()
        try pipeline.addHandlers([ByteToMessageHandler(new), new.watch], position: .after(old))
        return pipeline.removeHandler(old)
    }

    private static func makeDecoder() -> HTTPRequestDecoder {
        var limits = NIOHTTPDecoderLimitConfiguration()
        limits.maxHeaderFieldSize = AdminLimits.headBytesMax
        limits.maxHeaderListSize = AdminLimits.headBytesMax
        limits.maxHeaderFieldCount = AdminLimits.headerFieldsMax
        return HTTPRequestDecoder(limitConfiguration: limits)
    }

    func decoderAdded(context: ChannelHandlerContext) { decoder.decoderAdded(context: context) }
    func decoderRemoved(context: ChannelHandlerContext) { decoder.decoderRemoved(context: context) }

    func decode(context: ChannelHandlerContext, buffer: inout ByteBuffer) throws -> DecodingState {
        let state = try decoder.decode(context: context, buffer: &buffer)
        guard watch.isAfterOffer else { return state }
        watch.isAfterOffer = false
        decoder.decoderRemoved(context: context)
        decoder = Self.makeDecoder()
        decoder.decoderAdded(context: context)
        return .continue
    }

    func decodeLast(context: ChannelHandlerContext, buffer: inout ByteBuffer, seenEOF: Bool) throws
        -> DecodingState
    {
        try decoder.decodeLast(context: context, buffer: &buffer, seenEOF: seenEOF)
    }
}
