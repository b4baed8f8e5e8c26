import Admin
import HTTP

/// Serves the web console. Its files are the same on every node and hold no data, so they need no
/// API key. The pages get their data from the API, with the user's key.
enum ConsoleEndpoint {
    static let routes = ["/", "/console", "/console/{file}"].map { path in
        Route("GET", path, role: .viewer, scope: .anyKey) { request throws(Problem) in
            try response(for: request.parameters.first ?? "index.html")
        }.open
    }

    /// Allows only the console's own files and requests to its own node. With Trusted Types and no
    /// policy for them, the browser also refuses to parse any string as HTML.
    private static let contentSecurityPolicy = [
        "default-src 'none'", "script-src 'self'", "style-src 'self'", "img-src 'self'",
        "connect-src 'self'", "base-uri 'none'", "form-action 'none'", "frame-ancestors 'none'",
        "require-trusted-types-for 'script'", "trusted-types 'none'",
    ].joined(separator: "; ")

    private static func response(for name: String) throws(Problem) -> APIResponse {
        guard let file = ConsoleFile.all[name] else { throw .pathUnknown }
        var response = APIResponse(status: .ok, contentType: file.contentType, body: file.bytes)
        response.headers.append(HTTPField("Content-Security-Policy", contentSecurityPolicy))
        return response
    }
}
