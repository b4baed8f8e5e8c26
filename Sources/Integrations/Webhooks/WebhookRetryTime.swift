/// Measures how long one batch has failed, and decides when it is discarded.
///
/// The limit exists so that a batch at which the receiver fails cannot block later events for ever.
/// During an outage, the next batch would fail too, so by default that time does not count.
package struct WebhookRetryTime {
    /// The limit if `webhooks.retryTime` is `auto`.
    private static let standard = Duration.seconds(3_600)
    /// The statuses by which a server or its proxy says that it takes no request now.
    package static let outageStatuses = [429, 502, 503, 504]

    private var total = Duration.zero
    private var outsideOutages = Duration.zero

    package init() {}

    /// `span` is the time since the previous attempt has failed, or since the first one began.
    package mutating func recordFailure(after span: Duration, isOutage: Bool) {
        total += span
        if !isOutage { outsideOutages += span }
    }

    /// `limit` is `webhooks.retryTime`. If the operator has set it, it covers outages too.
    package func isOver(limit: Duration?) -> Bool {
        limit.map { total >= $0 } ?? (outsideOutages >= Self.standard)
    }
}
