/// Why an `HTTPExchange` has no response. Its texts contain no header, and no part of the URL but
/// host and port.
package enum HTTPFailure: Error, Equatable, CustomStringConvertible {
    case nameNotFound
    /// No connection could be opened, for the system's reason.
    case unreachable(String)
    /// The time ran out while the request waited for a connection or opened one.
    case connectTimedOut
    /// The server's certificate is not valid or has no trusted issuer, for OpenSSL's reason.
    case untrustedCertificate(String)
    case certificateForOtherName
    /// The server answered the TLS handshake with something else.
    case notTLS
    case handshakeFailed(String)
    /// The request or the transport's settings cannot be used.
    case invalid(String)
    case timedOut
    case bodyTooLong(bytesMax: Int)
    /// The connection ended early, or the response is not valid HTTP.
    case broken(String)

    package var description: String {
        switch self {
        case .nameNotFound: "the host name could not be resolved"
        case .connectTimedOut: "timed out while connecting"
        case .untrustedCertificate(let reason):
            "the server's certificate is not trusted (\(reason))"
        case .certificateForOtherName: "the server's certificate is for another name"
        case .notTLS: "the server does not use TLS; use http://"
        case .handshakeFailed(let reason): "the TLS handshake failed: \(reason)"
        case .timedOut: "timed out"
        case .bodyTooLong(let bytesMax): "the response is longer than \(bytesMax) bytes"
        case .unreachable(let reason), .invalid(let reason), .broken(let reason): reason
        }
    }
}
