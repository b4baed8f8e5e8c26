import Admin
import Foundation
import NIOHTTP1

/// A path below `/api/v1/` with its query. Names and values are percent-encoded.
struct APIPath {
    private static let unreserved = CharacterSet(
        charactersIn: "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_~")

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
        text.addingPercentEncoding(withAllowedCharacters: unreserved) ?? ""
    }
}

extension APIClient {
    @discardableResult
    func send(
        _ method: HTTPMethod, _ path: APIPath, body: JSONValue? = nil, headers: HTTPHeaders = [:]
    ) throws(CtlError) -> JSONValue {
        try send(method, path.text, body: body, headers: headers)
    }
}
