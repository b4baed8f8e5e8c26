/// Sums the `messageDropped` events of all loops by tenant, client and reason until they are taken.
///
/// Not thread-safe. At most `namedMax` events name a client. The drops of further clients share one
/// event per tenant and reason.
package struct DropAggregator: Sendable {
    package static let namedMax = 1_000

    /// Identifies the drops that share an event.
    struct Key: Hashable {
        var tenant: TenantName
        var clientID: String
        var reason: DropReason
        var isOfSubscriber: Bool
        var mayFollowEvent: Bool

        init(_ event: PlatformEvent, _ drop: DroppedMessages) {
            tenant = event.tenant
            clientID = event.subject.clientID
            reason = drop.reason
            isOfSubscriber = drop.isOfSubscriber && !clientID.isEmpty
            mayFollowEvent = drop.mayFollowEvent
        }
    }

    private var events: [PlatformEvent] = []
    private var indexes: [Key: Int] = [:]

    package init() {}

    package mutating func add(_ event: PlatformEvent) {
        guard let drop = event.drop else { return }
        let isNamed = events.count < Self.namedMax || indexes[Key(event, drop)] != nil
        let event = isNamed ? event : event.withoutClient
        let key = Key(event, drop)
        if let index = indexes[key] {
            events[index].drop?.count += drop.count
        } else {
            indexes[key] = events.count
            events.append(event)
        }
    }

    package mutating func take() -> [PlatformEvent] {
        defer { self = DropAggregator() }
        return events
    }
}
