import Base
import Inbox
import Policy

/// A publish that waits for a route lookup, for the route lease, or behind a retained message.
struct ParkedPublish {
    /// The holder owns one reference.
    var record: SharedBlock
    var origin: PublishOrigin
    var tenant: TenantSlot
    /// The publisher's hash if `ParkedPublishes.addWaiting` has counted this publish.
    var publisher: UInt64?
    /// The key under which `PacketOrder` counts a publish that waits for a route lookup.
    var publisherHash: UInt64 = 0
}

/// A publisher whose messages wait for route lookups, or for their slices.
struct WaitingPublisher {
    var messageCount = 0
    /// The publisher's closed connection, if any. Its will must follow the waiting messages.
    var departures: [DepartureTask] = []
    /// Its claim on the client ID, if any. The next connection must follow the messages too.
    var owners: [OwnerAnnounceMessage] = []
}

/// Limits the memory of the publishes that wait for routes, and counts them by publisher.
///
/// Owned by one worker. Bounded by `WorkerLimits.parkedBytesMax`; every publisher in the table has
/// at least one waiting message.
struct ParkedPublishes {
    private(set) var byteCount = 0
    private var publishers: [UInt64: WaitingPublisher] = [:]

    /// Publishers are paused from here on. The other half is for messages that cannot be paused.
    var isHalfFull: Bool { byteCount > WorkerLimits.parkedBytesMax / 2 }

    /// Counts and retains a record. Returns false if there is no room for it.
    mutating func admit(_ record: SharedBlock) -> Bool {
        guard byteCount + record.count <= WorkerLimits.parkedBytesMax else { return false }
        record.retain()
        byteCount += record.count
        return true
    }

    /// Stops counting a publish. The caller still releases its record.
    mutating func remove(_ publish: ParkedPublish) { byteCount -= publish.record.count }

    // MARK: By publisher

    mutating func addWaiting(_ publisher: UInt64) {
        publishers[publisher, default: WaitingPublisher()].messageCount += 1
    }

    /// Returns the publisher's deferred work if this was its last waiting message.
    mutating func removeWaiting(_ publisher: UInt64) -> WaitingPublisher? {
        publishers[publisher]?.messageCount -= 1
        guard publishers[publisher]?.messageCount == 0 else { return nil }
        return publishers.removeValue(forKey: publisher)
    }

    /// Defers a detach until the publisher's messages are routed. Returns false if none waits.
    mutating func deferDeparture(_ task: DepartureTask, of publisher: UInt64) -> Bool {
        !publishers.isEmpty && publishers[publisher]?.departures.append(task) != nil
    }

    /// Defers the release of a client ID likewise. Returns false if no message waits.
    mutating func deferRelease(_ owner: OwnerAnnounceMessage, of publisher: UInt64) -> Bool {
        !publishers.isEmpty && publishers[publisher]?.owners.append(owner) != nil
    }
}
