import APIModel
import Integrations
import JSONCoding

/// A path below `/api/v1/` with its query. Names and values are percent-encoded.
struct APIPath {
    private static let unreserved = Set(
        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_~".utf8)

    private(set) var text: String
    /// The value of the parameter `tenant`.
    private(set) var tenant: String?

    init(_ segments: String...) { self.init(segments: segments) }

    init(segments: [String]) { text = segments.map(Self.encoded).joined(separator: "/") }

    /// Adds those query parameters that have a value.
    func with(_ parameters: KeyValuePairs<String, String?>) -> APIPath {
        var path = self
        for case (let name, let value?) in parameters {
            if name == "tenant" { path.tenant = value }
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
    /// Whether the API key is not limited to a tenant. A node would log a request that it refuses.
    var seesWholeCluster: Bool { (try? caller()).map { $0.tenant == nil } ?? false }

    func caller() throws(CtlError) -> JSONView<CallerBody> {
        try send(.get, "whoami").view(CallerBody.self)
    }

    /// Reads the state before a change, to report whether the change had an effect. Returns nil if
    /// the node responds with an error. The change must be sent in any case, because the node's
    /// view may be old.
    func current(_ path: APIPath) throws(CtlError) -> JSONValue? {
        do {
            return try send(.get, path)
        } catch {
            guard error.status != nil else { throw error }
            return nil
        }
    }

    @discardableResult
    func send(
        _ method: HTTPExchange.Method, _ path: APIPath, body: JSONValue? = nil,
        headers: HTTPExchange.Headers = []
    ) throws(CtlError) -> JSONValue {
        try send(method, path.text, body: body, headers: headers)
    }
}
