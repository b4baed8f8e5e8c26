/// One request of `HTTPTransport`, with its limits.
package struct HTTPExchange: Sendable {
    /// The methods that Apus sends.
    package enum Method: String, Sendable {
        case get = "GET"
        case post = "POST"
        case put = "PUT"
        case patch = "PATCH"
        case delete = "DELETE"
    }

    /// The headers of a request, in order.
    package typealias Headers = [(name: String, value: String)]

    /// A complete response with any status, including redirects.
    package struct Response: Sendable {
        package var status: Int
        package var body: [UInt8]
        /// From `Retry-After`, or zero.
        package var retryAfterSeconds = 0
    }

    /// The limit on the status lines, headers and trailers of a response together.
    package static let responseHeaderBytesMax = 80 << 10

    let method: Method
    let url: String
    let headers: Headers
    let body: [UInt8]
    /// Covers the wait for a connection, connecting, sending and reading the whole response.
    let timeout: Duration
    /// A longer response body fails the request.
    let responseBytesMax: Int
    /// If true, a body that is too long, too slow or cut off does not fail the request. The
    /// response then has as much of it as has arrived.
    package var needsOnlyStatus = false
    /// If true, `timeout` starts again whenever the connection has taken more of the body, and
    /// whenever more has arrived of a response body that is needed.
    package var allowsSlowTransfer = false

    /// `body` is ignored for a GET request. A header replaces an earlier one of the same name.
    package init(
        _ method: Method, url: String, headers: Headers = [], body: [UInt8] = [],
        timeout: Duration, responseBytesMax: Int
    ) {
        self.method = method
        self.url = url
        self.headers = headers
        self.body = body
        self.timeout = timeout
        self.responseBytesMax = responseBytesMax
    }

    /// The headers in libcurl's notation, or nil if one of them could end its line or add another.
    var headerLines: [String]? {
        // `Name:` removes a header that libcurl would add, and `Name;` sends an empty value.
        var lines = ["Accept:", "Expect:", "Content-Type:", "User-Agent: apus"]
        for (name, value) in headers {
            guard !name.isEmpty, name.utf8.allSatisfy(Self.isTokenCharacter),
                value.utf8.allSatisfy({ $0 == 0x09 || ($0 >= 0x20 && $0 != 0x7F) })
            else { return nil }
            lines.removeAll { $0.prefix { !":;".contains($0) }.lowercased() == name.lowercased() }
            lines.append(value.allSatisfy(\.isWhitespace) ? name + ";" : name + ": " + value)
        }
        return lines
    }

    /// RFC 9110, section 5.6.2.
    static func isTokenCharacter(_ byte: UInt8) -> Bool {
        byte > 0x20 && byte < 0x7F && !"\"(),/:;<=>?@[\\]{}".utf8.contains(byte)
    }
}
