/// Collects the platform events of one turn of a loop.
///
/// Owned by one loop. Drops are folded by client and reason, so that a flood of drops builds few
/// events. Bounded by `limit`; further events are counted in `overflowed`.
package struct PlatformEventQueue {
    /// The maximum number of events in one turn.
    package static let limit = 262_144
    /// The number of drop events in one turn from which further clients share one event.
    package static let namedDropsMax = 256

    /// Identifies drops that may share an event.
    package struct DropKey: Hashable {
        var tenant: Int32
        var kind: EventKind
        var reason: DropReason
        var isClientMessage: Bool
        /// A hash of the client ID, or 0 if it is not known. Nil in the key of a shared event.
        var client: UInt64?

        package init(
            _ tenant: TenantSlot, _ kind: EventKind, _ reason: DropReason, client: UInt64,
            isClientMessage: Bool
        ) {
            self.tenant = tenant.index
            self.kind = kind
            self.reason = reason
            self.client = client
            self.isClientMessage = isClientMessage
        }
    }

    private var events: [PlatformEvent] = []
    /// The index in `events` of each event that drops can be added to.
    private var dropIndexes: [DropKey: Int] = [:]
    private var dropEventCount = 0
    /// The total number of events discarded because the queue was full.
    package private(set) var overflowed = 0

    package init() {}

    package var isEmpty: Bool { events.isEmpty }

    package mutating func append(_ event: PlatformEvent) {
        guard events.count < Self.limit else { return overflowed += 1 }
        events.append(event)
    }

    /// Adds `count` drops to an event of this turn. Returns false if there is no such event; call
    /// `append(_:for:)` then.
    package mutating func addDrops(_ count: Int, to key: DropKey) -> Bool {
        guard let index = dropIndexes[effectiveKey(key)] else { return false }
        events[index].drop?.count += count
        return true
    }

    /// Appends a `messageDropped` event, to which later drops with the same key are added.
    package mutating func append(_ event: PlatformEvent, for key: DropKey) {
        guard events.count < Self.limit else { return overflowed += 1 }
        let key = effectiveKey(key)
        if key.client != 0 { dropIndexes[key] = events.count }
        dropEventCount += 1
        events.append(key.client == nil ? event.withoutClient : event)
    }

    private func effectiveKey(_ key: DropKey) -> DropKey {
        guard dropEventCount >= Self.namedDropsMax, dropIndexes[key] == nil else { return key }
        var shared = key
        shared.client = nil
        return shared
    }

    /// Removes and returns the events of this turn.
    package mutating func take() -> [PlatformEvent] {
        defer { (events, dropIndexes, dropEventCount) = ([], [:], 0) }
        return events
    }
}

extension PlatformEvent {
    /// The drop event as one that stands for several clients.
    var withoutClient: PlatformEvent {
        var event = self
        event.subject = EventSubject(user: "", clientID: "", peer: "")
        event.drop?.topic = nil
        return event
    }
}
