import Base
import FoundationEssentials
import NodeSetup
import Policy

/// An `OutboundConfiguration`, validated, with the contents of its files. Errors quote neither the
/// proxy's URL nor a file.
package struct OutboundRoute: Sendable {
    /// The option group, such as `webhooks`.
    let group: String
    let trust: HTTPTransport.Trust
    let proxy: (url: String, origin: HTTPOrigin)?
    let headers: ConfiguredHeaders

    package init(
        _ options: OutboundConfiguration, group: String, tokenFile: String = ""
    ) throws(PolicyFileError) {
        self.group = group
        trust = options.authorities.isEmpty ? .system : try Self.trust(options.authorities, group)
        proxy = options.proxy.isEmpty ? nil : (options.proxy, try Self.proxy(options.proxy, group))
        headers = try ConfiguredHeaders(options, tokenFile: tokenFile, group: group)
    }

    /// The settings for one reused connection along this route.
    package var transportSettings: HTTPTransport.Settings {
        var settings = HTTPTransport.Settings()
        settings.reusesConnections = true
        settings.trust = trust
        if let proxy { settings.route = .proxy(url: proxy.url) }
        return settings
    }

    /// The headers from the files for the server of a URL.
    package func headers(forURL url: String) -> HTTPExchange.Headers {
        OutboundHTTP.parse(url).flatMap(HTTPOrigin.init).map(headers.all) ?? []
    }

    private static func trust(
        _ path: String, _ group: String
    ) throws(PolicyFileError) -> HTTPTransport.Trust {
        let bytes = try PolicyFiles.bytes(path)
        let text = SecretFile.text(bytes)
        let count = PEMText.certificateCount(text)
        guard count > 0 else {
            throw PolicyFileError(
                path: path,
                problem: text.isEmpty
                    ? "is empty, so it has no CA certificates"
                    : "cannot be read as CA certificates in PEM format",
                remedy: "check \(group).authorities; convert DER with: openssl x509 -in FILE")
        }
        // libcurl parses a file once, but bytes for every connection.
        return PEMText.certificateCount(bytes) == count ? .file(path) : .certificates(text)
    }

    private static func proxy(_ text: String, _ group: String) throws(PolicyFileError) -> HTTPOrigin
    {
        guard let url = OutboundHTTP.parse(text), let origin = HTTPOrigin(url), !origin.usesTLS,
            url.port != nil, ["", "/"].contains(url.path), url.query == nil, url.fragment == nil
        else {
            throw PolicyFileError(
                path: group + ".proxy", problem: "is not the URL of an HTTP proxy",
                remedy: "write http://HOST:PORT or http://USER:PASSWORD@HOST:PORT, with user and "
                    + "password percent-encoded")
        }
        return origin
    }
}
