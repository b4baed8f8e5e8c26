/// The request line and the header fields of a request.
package struct RequestHead: Equatable, Sendable {
    /// How the end of the body is found.
    package enum Framing: Equatable, Sendable {
        case length(Int)
        case chunked
    }

    package internal(set) var method = ""
    /// The path and query in printable ASCII, still percent-encoded. The scheme and authority of an
    /// absolute target are removed.
    package internal(set) var target = ""
    /// False for HTTP/1.1.
    package internal(set) var isHTTP10 = false
    /// The value of `Host`, which is not among `fields`.
    package internal(set) var host: String?
    /// In the order of the request, with repetitions.
    package internal(set) var fields: [HTTPField] = []
    /// The size of the names and values of the fields, and of the host.
    package internal(set) var fieldByteCount = 0
    /// Nil if the request has no body.
    package internal(set) var framing: Framing?
    /// True if the client may wait for `100 Continue` before it sends the body.
    package internal(set) var expectsContinue = false
    var asksToClose = false
    var asksToKeepAlive = false

    /// Whether the connection stays open after the response (RFC 9112, 9.3).
    package var keepsConnection: Bool { !asksToClose && (!isHTTP10 || asksToKeepAlive) }

    /// The size of the body according to `Content-Length`, or 0.
    package var announcedByteCount: Int {
        if case .length(let count) = framing { count } else { 0 }
    }

    package var hasBody: Bool { framing == .chunked || announcedByteCount > 0 }
}
