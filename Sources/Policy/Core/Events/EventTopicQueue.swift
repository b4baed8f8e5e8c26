import Base

/// The events that wait to be published on MQTT topics.
///
/// MQTT orders messages only within a topic, and the events of one client have several topics. A
/// client's events therefore share a lane, and each lane has at most one publish in flight.
///
/// ```
///   append -> ready --next--> in flight --finish--> ready, or removed if the lane is empty
///               ^                 | retry
///               +---- resume -- paused
/// ```
/// Not thread-safe. Every lane is nonempty and in exactly one of those states. Bounded by
/// `bytesMax`, of which one tenant may use `tenantBytesMax`.
package struct EventTopicQueue: Sendable {
    package static let bytesMax = 128 << 20
    package static let tenantBytesMax = 64 << 20
    /// Part of `NodeRequestLimits.openMax`, which the HTTP API also uses.
    package static let inFlightMax = 512
    /// A tenant with a slow subscriber can occupy this much of `inFlightMax`.
    package static let lanesPerTenant: UInt64 = 128
    package static let attemptsMax = 60

    /// Identifies a lane.
    package struct LaneID: Hashable, Sendable {
        let tenant: TenantName
        package let number: UInt64
    }

    private struct Lane {
        var events: ArraySlice<EncodedPlatformEvent> = []
        /// The number of failed attempts to publish the first event.
        var failures = 0
    }

    private var lanes: [LaneID: Lane] = [:]
    private var ready: ArraySlice<LaneID> = []
    private var paused: [LaneID] = []
    private var inFlight = 0
    private var byteCount = 0
    private var bytesByTenant: [TenantName: Int] = [:]

    package init() {}

    package var isEmpty: Bool { lanes.isEmpty }

    /// Returns false if there is no room for the event.
    package mutating func append(_ event: EncodedPlatformEvent) -> Bool {
        let tenantBytes = bytesByTenant[event.tenant, default: 0] + event.byteCount
        guard byteCount + event.byteCount <= Self.bytesMax, tenantBytes <= Self.tenantBytesMax
        else { return false }
        byteCount += event.byteCount
        bytesByTenant[event.tenant] = tenantBytes
        let hash = BucketHash.hash(Array(event.clientID.utf8))
        let id = LaneID(tenant: event.tenant, number: hash % Self.lanesPerTenant)
        if lanes[id] == nil { ready.append(id) }
        lanes[id, default: Lane()].events.append(event)
        return true
    }

    /// Returns an event that may be published now. Call `finish` or `retry` with the outcome.
    package mutating func next() -> (lane: LaneID, event: EncodedPlatformEvent)? {
        guard inFlight < Self.inFlightMax, let id = ready.popFirst(),
            let event = lanes[id]?.events.first
        else { return nil }
        inFlight += 1
        return (id, event)
    }

    /// Removes the event that is in flight in a lane.
    package mutating func finish(_ id: LaneID) {
        guard let event = lanes[id]?.events.popFirst() else { return }
        inFlight -= 1
        byteCount -= event.byteCount
        let tenantBytes = bytesByTenant[id.tenant, default: 0] - event.byteCount
        bytesByTenant[id.tenant] = tenantBytes > 0 ? tenantBytes : nil
        lanes[id]?.failures = 0
        if lanes[id]?.events.isEmpty == true { lanes[id] = nil } else { ready.append(id) }
    }

    /// Pauses a lane until `resume`. Returns false if its event was removed after `attemptsMax`.
    package mutating func retry(_ id: LaneID) -> Bool {
        lanes[id]?.failures += 1
        guard let failures = lanes[id]?.failures, failures < Self.attemptsMax else {
            finish(id)
            return false
        }
        inFlight -= 1
        paused.append(id)
        return true
    }

    package mutating func resume() {
        ready += paused
        paused = []
    }
}
