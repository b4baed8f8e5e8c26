import Admin
import Integrations

/// A path below `/api/v1/` with its query. Names and values are percent-encoded.
struct APIPath {
    private static let unreserved = Set(
        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_~".utf8)

    private(set) var text: String

    init(_ segments: String...) { text = segments.map(Self.encoded).joined(separator: "/") }

    /// Adds those query parameters that have a value.
    func with(_ parameters: KeyValuePairs<String, String?>) -> APIPath {
        var path = self
        for case (let name, let value?) in parameters {
            path.text += (path.text.contains("?") ? "&" : "?") + name + "=" + Self.encoded(value)
        }
        return path
    }

    private static func encoded(_ text: String) -> String {
        text.utf8.map { byte in
            unreserved.contains(byte)
                ? String(Unicode.Scalar(byte))
                : (byte < 16 ? "%0" : "%") + String(byte, radix: 16, uppercase: true)
        }.joined()
    }
}

extension APIClient {
    @discardableResult
    func send(
        _ method: HTTPExchange.Method, _ path: APIPath, body: JSONValue? = nil,
        headers: HTTPExchange.Headers = []
    ) throws(CtlError) -> JSONValue {
        try send(method, path.text, body: body, headers: headers)
    }
}
