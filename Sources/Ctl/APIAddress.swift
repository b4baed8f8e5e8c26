import FoundationEssentials
import Integrations

/// The address of a node's HTTP listener.
package enum APIAddress: CustomStringConvertible {
    case host(HTTPOrigin)
    case unix(path: String)

    /// Parses `http[s]://HOST:PORT`, `HOST:PORT` and `unix:PATH`.
    package init?(_ text: String) {
        if text.hasPrefix("unix:") {
            self = .unix(path: String(text.dropFirst("unix:".count)))
            return
        }
        guard let url = URL(string: text.contains("://") ? text : "http://" + text),
            url.user == nil, url.query == nil, ["", "/"].contains(url.path),
            let origin = HTTPOrigin(url)
        else { return nil }
        self = .host(origin)
    }

    var usesTLS: Bool { if case .host(let origin) = self { origin.usesTLS } else { false } }

    /// The value of the `Host` header.
    var authority: String {
        switch self {
        case .host(let origin): origin.authority
        case .unix: "localhost"
        }
    }

    /// The URL of a request, without its path.
    package var url: String { (usesTLS ? "https://" : "http://") + authority }

    package var route: HTTPTransport.Route {
        switch self {
        case .host: .hostOfURL
        case .unix(let path): .unixSocket(path: path)
        }
    }

    package var description: String {
        switch self {
        case .host: url
        case .unix(let path): "unix:" + path
        }
    }
}
