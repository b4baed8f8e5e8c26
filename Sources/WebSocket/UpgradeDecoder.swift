import Base
import HTTP

/// Parses an HTTP request and decides whether it is a valid WebSocket upgrade for MQTT (RFC 6455,
/// 4.2.1).
///
/// Pass it all bytes received so far, until it returns something other than `needMore`. It
/// remembers only how far it has searched for the end of the header, so input that arrives byte by
/// byte costs no more than input that arrives at once.
///
/// The parser is strict. It rejects anything that a proxy in front of it could interpret
/// differently: folded lines, bare line feeds, a body or two hosts. It never accepts extensions, so
/// input is never compressed. `UpgradeOptions` holds its limits. The caller enforces the timeout
/// and closes the connection after a rejection.
package struct UpgradeDecoder {
    /// The number of leading bytes that are known not to contain the end of the header.
    private var searched: UInt32 = 0
    /// The path or origin that caused the request to be rejected, for logging. Otherwise empty.
    package private(set) var refusedValue = ""

    package init() {}

    /// Parses the connection's unconsumed bytes from the start.
    package mutating func decode(_ bytes: RawSpan, _ options: UpgradeOptions) -> UpgradeResult {
        guard bytes.byteCount > 0 else { return .needMore }
        // Detect TLS or plain MQTT on the wrong port by its first byte.
        guard HeaderText.isTokenByte(bytes.byte(0)) else {
            return .refused(.badRequest("not an HTTP request"))
        }
        guard let end = findEnd(bytes, limit: options.headerBytesMax) else {
            return bytes.byteCount < options.headerBytesMax ? .needMore : .refused(.headerTooLarge)
        }
        var fields = UpgradeFields()
        if let refusal = fields.read(bytes, end: end, options) { return .refused(refusal) }
        let result = fields.validate(bytes, options, consumed: end)
        if case .refused(let refusal) = result { refusedValue = fields.value(of: refusal, bytes) }
        return result
    }

    /// Returns the offset just past the empty line that ends the header.
    private mutating func findEnd(_ bytes: RawSpan, limit: Int) -> Int? {
        let stop = min(bytes.byteCount, limit)
        var index = Int(searched)
        while index + 4 <= stop {
            let word = bytes.unsafeLoadUnaligned(fromByteOffset: index, as: UInt32.self)
            if UInt32(bigEndian: word) == 0x0D0A_0D0A { return index + 4 }
            index += 1
        }
        searched = UInt32(index)
        return nil
    }
}

/// The result of parsing an upgrade request.
package enum UpgradeResult: Equatable, Sendable {
    /// The header is incomplete.
    case needMore
    /// Send `UpgradeEncoder.appendAccept` and decode frames from `consumed` on.
    case complete(UpgradeRequest)
    /// Send `UpgradeEncoder.appendRefusal` and close.
    case refused(UpgradeRefusal)
}

/// An accepted upgrade request, with the data that the response and the session need.
package struct UpgradeRequest: Equatable, Sendable {
    /// The size of the request in bytes. Frames follow it.
    package let consumed: Int
    package let subprotocol: Subprotocol
    /// The value of Sec-WebSocket-Accept.
    package let acceptKey: [UInt8]
    package let forwarding: Forwarding
    /// True if the Origin is neither the local host nor listed in the options, so any website may
    /// have sent the request.
    package let hasForeignOrigin: Bool
}

/// The WebSocket subprotocol names for MQTT.
package enum Subprotocol: Sendable {
    /// No subprotocol was negotiated. Possible only if the options allow it.
    case none
    case mqtt
    /// The name that clients of MQTT 3.1 use.
    case mqttv31
    /// Not registered, but some clients of MQTT 3.1.1 use it.
    case mqttv311

    /// The name on the wire.
    package var name: String {
        switch self {
        case .none: ""
        case .mqtt: "mqtt"
        case .mqttv31: "mqttv3.1"
        case .mqttv311: "mqttv3.1.1"
        }
    }
}

/// What a WebSocket listener accepts.
package struct UpgradeOptions: Sendable {
    /// The paths that are served, or empty for all. A query string after the path is ignored.
    package var paths: [[UInt8]]
    /// The maximum combined size of the request line and header fields in bytes.
    package var headerBytesMax: Int
    /// The maximum number of header fields.
    package var headerCountMax: Int
    /// Whether a client must offer a `Subprotocol`, as [MQTT-6.0.0-3] requires.
    package var requiresSubprotocol: Bool
    /// The origins of web pages that may connect, such as `https://example.org`, compared
    /// case-insensitively. If empty, any origin is allowed. The check does not apply to clients
    /// that send no Origin, because they are not browsers. Nor does it apply to libraries such as
    /// Paho that send the host they connect to.
    package var origins: [[UInt8]]
    /// Proxies whose `X-Forwarded-For` gives the client's address.
    package var trustedProxies: [IPNetwork] = []

    /// Without a `path`, `/mqtt` and `/` are served. With `*`, every path is.
    package init(
        path: String? = nil, headerBytesMax: Int = 32_768, headerCountMax: Int = 128,
        requiresSubprotocol: Bool = true, origins: [String] = []
    ) {
        let served: [String] = path.map { $0 == "*" ? [] : [$0] } ?? ["/mqtt", "/"]
        paths = served.map { Array($0.utf8) }
        self.headerBytesMax = headerBytesMax
        self.headerCountMax = headerCountMax
        self.requiresSubprotocol = requiresSubprotocol
        self.origins = origins.map { Array($0.utf8) }
    }
}

/// Why an upgrade request was rejected.
package enum UpgradeRefusal: Equatable, Sendable {
    /// The reason is always Apus's own text and never contains client input.
    case badRequest(String)
    case originNotAllowed
    case pathNotFound
    case methodNotAllowed
    /// The request is not a WebSocket upgrade, or asks for a version other than 13.
    case upgradeRequired
    case headerTooLarge
    case versionNotSupported

    /// The part of the status line that follows `HTTP/1.1`.
    package var status: String {
        switch self {
        case .badRequest: "400 Bad Request"
        case .originNotAllowed: "403 Forbidden"
        case .pathNotFound: "404 Not Found"
        case .methodNotAllowed: "405 Method Not Allowed"
        case .upgradeRequired: "426 Upgrade Required"
        case .headerTooLarge: "431 Request Header Fields Too Large"
        case .versionNotSupported: "505 HTTP Version Not Supported"
        }
    }

    /// An explanation for the response body and the log.
    package var reason: String {
        switch self {
        case .badRequest(let reason): reason
        case .originNotAllowed: "this origin is not allowed"
        case .pathNotFound: "no MQTT endpoint at this path"
        case .methodNotAllowed: "a WebSocket upgrade must use GET"
        case .upgradeRequired: "this port requires a WebSocket upgrade (version 13)"
        case .headerTooLarge: "the request header is too large"
        case .versionNotSupported: "a WebSocket upgrade must use HTTP/1.1"
        }
    }
}
