import NodeSetup
import Policy

/// The webhook options, validated, with the contents of the files that they name.
package struct WebhookSettings: Sendable {
    package static let urlsMax = 32

    let options: WebhookConfiguration
    let route: OutboundRoute
    let signer: WebhookSigner
    let tenants: Set<TenantName>

    package init(_ options: WebhookConfiguration) throws(PolicyFileError) {
        self.options = options
        tenants = Set(options.tenants)
        // A URL may contain a token, so errors give only its position.
        for (index, url) in options.urls.enumerated() {
            let isRepeated = options.urls[..<index].contains(url)
            if let problem = OutboundHTTP.problem(url: url) ?? (isRepeated ? "is repeated" : nil) {
                throw PolicyFileError(
                    path: "webhooks.urls", problem: "URL \(index + 1) \(problem)",
                    remedy: "correct or remove it")
            }
        }
        guard options.urls.count <= Self.urlsMax else {
            throw PolicyFileError(
                path: "webhooks.urls", problem: "has more than \(Self.urlsMax) URLs",
                remedy: "remove some")
        }
        route = try OutboundRoute(options.outbound, group: "webhooks")
        let path = options.secretFile
        signer =
            path.isEmpty ? WebhookSigner() : try WebhookSigner(PolicyFiles.bytes(path), path: path)
    }
}
