/// How Apus reaches the server of a key set, a callback or a webhook. An empty value is unset.
package struct OutboundConfiguration: Equatable, Sendable {
    package var authorities = ""
    package var proxy = ""
    package var headersFile = ""
    package var basicAuthFile = ""

    package init() {}

    static let rows: [OptionRow<Self>] = [
        .text(
            "authorities", \.authorities, "a path", .reload,
            "CA certificates in PEM format that verify the server. Defaults to the system's."),
        OptionRow.text(
            "proxy", \.proxy, "http://HOST:PORT or http://USER:PASSWORD@HOST:PORT", .reload,
            "HTTP proxy for the requests. If unset, Apus connects directly."
        ).holdingURLs,
        .text(
            "headersFile", \.headersFile, "a path", .reload,
            "File with further request headers, one `Name: value` per line."),
        .text(
            "basicAuthFile", \.basicAuthFile, "a path", .reload,
            "File with `USER:PASSWORD`, which each request carries as `Authorization: Basic`."),
    ]
}
