import Policy

/// The options under `webhooks`.
package struct WebhookConfiguration: Equatable, Sendable {
    package var urls: [String] = []
    package var events = PlatformEventType.allCases
    /// Empty for all tenants.
    package var tenants: [TenantName] = []
    package var secretFile = ""
    package var outbound = OutboundConfiguration()
    package var batchSize = 1_000
    package var batchDelay = Duration.milliseconds(100)
    package var timeout = Duration.seconds(10)
    /// Nil for `auto`.
    package var retryTime: Duration?
    package var queueBytes = 64 << 20

    package init() {}

    static let rows: [OptionRow<Configuration>] =
        ownRows + OutboundConfiguration.rows.map { $0.nested(in: "webhooks", \.webhooks.outbound) }

    private static let ownRows: [OptionRow<Configuration>] = [
        OptionRow.list(
            "webhooks.urls", \.webhooks.urls, "URLs that begin with http:// or https://", .reload,
            "Where events are posted. Each URL gets every event and has its own queue.",
            print: { $0 },
            parse: { $0.hasPrefix("http://") || $0.hasPrefix("https://") ? $0 : nil }
        ).holdingURLs,
        .list(
            "webhooks.events", \.webhooks.events,
            PlatformEventType.allCases.map(\.rawValue).joined(separator: ", "), .reload,
            "The types of events that are posted.", print: \.rawValue,
            parse: { PlatformEventType(rawValue: $0) }),
        .list(
            "webhooks.tenants", \.webhooks.tenants, "tenant names", .reload,
            "The tenants whose events are posted. If unset, those of all tenants are.",
            print: \.text, parse: { TenantName($0) }),
        .text(
            "webhooks.secretFile", \.webhooks.secretFile, "a path", .reload,
            "File with the secrets that sign requests, one per line. Without it, requests are "
                + "not signed."),
        .integer(
            "webhooks.batchSize", \.webhooks.batchSize, 1...100_000, .reload,
            "Maximum number of events in one request."),
        .duration(
            "webhooks.batchDelay", \.webhooks.batchDelay, .zero...(.seconds(60)), .reload,
            "How long a batch that is not full waits for more events."),
        .duration(
            "webhooks.timeout", \.webhooks.timeout, .milliseconds(100)...(.seconds(600)), .reload,
            "Timeout for one request."),
        .automaticDuration(
            "webhooks.retryTime", \.webhooks.retryTime, .zero...(.seconds(604_800)), .reload,
            "How long a failed batch is retried before it is discarded. With `auto`, that is 1h, "
                + "not counting the time without a connection or with status 429, 502, 503 or "
                + "504."),
        .bytes(
            "webhooks.queueBytes", \.webhooks.queueBytes, 4_096...(1 << 36), .reload,
            "Memory for the events that wait for one URL. Beyond it, the tenant with the most "
                + "bytes loses its oldest."),
    ]
}
