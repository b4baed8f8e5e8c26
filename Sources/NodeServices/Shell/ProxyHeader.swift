import Base
import EventLoops

/// Exposes the loops' PROXY protocol decoder to the HTTP listener, which runs outside the loops.
package enum ProxyHeader: Equatable, Sendable {
    case incomplete
    case invalid
    /// `client` is nil if the header names no IP address, as in a proxy's own health check.
    case complete(byteCount: Int, client: IPAddress?)

    /// Decodes the first bytes of a connection. Never `incomplete` beyond
    /// `ProxyOptions.headerBytesMax`.
    package init(_ bytes: UnsafeRawBufferPointer) {
        switch ProxyDecoder.decode(RawSpan(_unsafeBytes: bytes), ProxyOptions(trusted: [])) {
        case .needMore: self = .incomplete
        case .refused: self = .invalid
        case .complete(let count, .address(let peer, _)):
            self = .complete(byteCount: count, client: peer.ip)
        case .complete(let count, .socket), .complete(let count, .unix):
            self = .complete(byteCount: count, client: nil)
        }
    }
}
