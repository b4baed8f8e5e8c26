/// Why `RequestDecoder` has refused a request. No description contains the client's input.
package enum RequestFault: Error, Equatable, Sendable, CustomStringConvertible {
    case controlCharacter
    case requestLine
    case version
    case targetNotASCII
    case fieldName
    case repeatedHost
    case contentLength
    case transferCoding
    case repeatedFraming
    case chunkSize
    case chunkEnd
    case trailerField
    /// The head, the trailer or the line that begins a chunk exceeds `RequestDecoder.Limits`.
    case tooLarge

    package var description: String {
        switch self {
        case .controlCharacter: "a line has a control character, or does not end with CR LF"
        case .requestLine: "the request line must be a method, a path and a version"
        case .version: "the version must be HTTP/1.1 or HTTP/1.0"
        case .targetNotASCII: "the path or query is not ASCII; percent-encode its UTF-8 bytes"
        case .fieldName: "a header field must be one line that begins with a name and a colon"
        case .repeatedHost: "the request has more than one Host"
        case .contentLength: "Content-Length must be one decimal number"
        case .transferCoding: "Transfer-Encoding must be chunked, and needs HTTP/1.1"
        case .repeatedFraming: "send one Content-Length or one Transfer-Encoding"
        case .chunkSize: "a chunk must begin with its size in hexadecimal"
        case .chunkEnd: "a chunk must end with CR LF"
        case .trailerField: "a trailer must not have Content-Length or Transfer-Encoding"
        case .tooLarge: "the header fields are too many or too long"
        }
    }
}
