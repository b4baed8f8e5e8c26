import Base

/// Parses the PROXY protocol header (versions 1 and 2), which a load balancer sends at the start of
/// a connection to identify the client.
///
/// ```
///   v1   PROXY TCP4 192.0.2.1 198.51.100.7 56324 1883 CR LF            at most 107 bytes
///   v2   signature(12) | version command | family | length(2) | addresses | TLVs
/// ```
/// The decoder is stateless, pure and bounded by `ProxyOptions`. Pass it all of the connection's
/// bytes from the start until it returns something other than `needMore`.
///
/// A header can claim any address, so it must come from a trusted network: the caller checks
/// `ProxyOptions.trusts` before decoding any input. The caller also enforces the timeout and closes
/// the connection after a rejection. The protocol has no error response.
package enum ProxyDecoder {
    /// The maximum length of a version 1 line, including the line ending.
    package static let lineBytesMax = 107

    private static let signature: [UInt8] = [
        0x0D, 0x0A, 0x0D, 0x0A, 0x00, 0x0D, 0x0A, 0x51, 0x55, 0x49, 0x54, 0x0A,
    ]
    private static let word = Array("PROXY ".utf8)

    /// Parses the first bytes of a connection.
    package static func decode(_ bytes: RawSpan, _ options: ProxyOptions) -> ProxyOutcome {
        if bytes.byteCount == 0 { return .needMore }
        if begins(bytes, with: word) { return decodeLine(bytes) }
        if begins(bytes, with: signature) { return decodeBinary(bytes, options) }
        return .refused(.notProxy)
    }

    /// Whether the bytes received so far match `text`. This detects a wrong protocol at its first
    /// byte.
    private static func begins(_ bytes: RawSpan, with text: [UInt8]) -> Bool {
        (0..<min(bytes.byteCount, text.count)).allSatisfy {
            bytes.unsafeLoad(fromByteOffset: $0, as: UInt8.self) == text[$0]
        }
    }
}

/// The result of parsing the first bytes of a connection.
package enum ProxyOutcome: Equatable, Sendable {
    case needMore
    /// The header is `consumed` bytes long. The client's own bytes follow it.
    case complete(consumed: Int, ProxySource)
    case refused(ProxyFault)
}

/// The origin of a connection, according to its PROXY header.
package enum ProxySource: Equatable, Sendable {
    /// The connection is the load balancer's own (a health check), or the balancer could not
    /// identify its origin. The socket's address applies.
    case socket
    case address(PeerAddress, destination: PeerAddress)
    /// A client of the balancer's Unix socket.
    case unix
}

/// Why a PROXY header was rejected. The connection is closed before any MQTT input is read.
package enum ProxyFault: Equatable, Sendable {
    /// The bytes are not a PROXY header, for example because a client bypassed the load balancer.
    case notProxy
    case malformedLine
    case lineTooLong
    case unknownVersion
    case unknownCommand
    /// The header specifies a datagram transport or a family that the specification does not
    /// define.
    case unsupportedFamily
    case headerTooLong
    /// The addresses or a TLV extend past the end of the header.
    case truncated
    case wrongChecksum
}

/// Which peers a listener accepts PROXY headers from, and the maximum header size.
package struct ProxyOptions: Sendable {
    /// The networks of the load balancers. If empty, no IP peer is trusted.
    package var trusted: [IPNetwork]
    /// Whether peers on a Unix socket are trusted. File permissions control access to the socket.
    package var trustsUnixSockets: Bool
    /// The maximum size of a version 2 header in bytes, including TLVs.
    package var headerBytesMax: Int
    /// Whether a header may, or must, name a client certificate that the proxy has verified.
    package var certificates = ClientCertificates.none

    package init(
        trusted: [IPNetwork], trustsUnixSockets: Bool = true, headerBytesMax: Int = 4096
    ) {
        self.trusted = trusted
        self.trustsUnixSockets = trustsUnixSockets
        self.headerBytesMax = headerBytesMax
    }

    /// Whether a peer may send a header. Pass nil for a peer on a Unix socket.
    package func trusts(_ peer: IPAddress?) -> Bool {
        guard let peer else { return trustsUnixSockets }
        return trusted.contains { $0.contains(peer) }
    }
}
