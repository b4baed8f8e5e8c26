import Base
import Policy

/// A publish that waits for a route lookup, for the route lease, or for its slices.
struct ParkedPublish {
    /// The holder owns one reference.
    var record: SharedBlock
    var origin: PublishOrigin
    var tenant: TenantSlot
    /// The key under which `PacketOrder` counts the publish.
    var publisherHash: UInt64 = 0
}

/// Limits the memory of the publishes that wait for routes.
///
/// Owned by one worker. Bounded by `WorkerLimits.parkedBytesMax`.
struct ParkedPublishes {
    private(set) var byteCount = 0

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
}
