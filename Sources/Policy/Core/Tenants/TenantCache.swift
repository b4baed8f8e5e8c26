import Base

/// A tenant's index in one loop's `TenantCache`. Not valid on any other loop.
@usableFromInline
package struct TenantSlot: Hashable, Sendable {
    @usableFromInline package var index: Int32
    @inlinable
    package init(_ index: Int32) { self.index = index }
    @inlinable
    package func _rawHashValue(seed: Int) -> Int {
        TableHash.bucket(of: UInt64(truncatingIfNeeded: index), seed: seed)
    }
}

/// One loop's state for one tenant. Its address is stable.
@usableFromInline
package struct TenantRecord {
    package let name: TenantName
    /// The effective settings, replaced as a whole when the tenant table changes.
    package var settings: TenantSettings
    /// The tenant's resource usage on this node, shared with the other loops.
    package let account: TenantAccount
}

/// The tenants that one loop has seen. A name is resolved to a slot once per CONNECT. Each packet
/// then reaches the settings through the slot's pointer.
///
/// Owned by one loop. Slots are never freed, so counters and connections can keep them. `limit`
/// bounds the number of slots, and clients of further tenants are rejected at CONNECT. If unknown
/// tenants are accepted, clients can create tenants freely, so half of the slots are reserved for
/// configured tenants.
@usableFromInline
package struct TenantCache: ~Copyable {
    /// The maximum number of tenants that one loop serves.
    package static let limit = 65_536
    /// Once this many slots are in use, only configured tenants get a new slot.
    package static let unknownLimit = limit / 2

    private var slots: [TenantName: Int32] = [:]
    @usableFromInline var records = Slab<TenantRecord>()
    /// The epoch of the tenant table from which the records' settings were copied.
    package private(set) var epoch: UInt64 = 0

    package init() {}

    package var count: Int { records.count }

    /// Returns the tenant's slot, or nil if this loop has not seen the tenant.
    package func slot(of tenant: TenantName) -> TenantSlot? { slots[tenant].map(TenantSlot.init) }

    /// Returns whether this loop can accept a client of the tenant.
    package func hasRoom(for tenant: TenantName, isKnown: @autoclosure () -> Bool) -> Bool {
        slots.count < Self.unknownLimit || slots[tenant] != nil || isKnown()
    }

    /// Returns the tenant's slot, creating it if necessary. Returns nil if `limit` is reached.
    package mutating func slot(
        of tenant: TenantName, settings: @autoclosure () -> TenantSettings,
        account: @autoclosure () -> TenantAccount
    ) -> TenantSlot? {
        if let index = slots[tenant] { return TenantSlot(index) }
        guard slots.count < Self.limit else { return nil }
        let index = records.insert(
            TenantRecord(name: tenant, settings: settings(), account: account()))
        slots[tenant] = index
        return TenantSlot(index)
    }

    /// The pointer is valid until the cache is destroyed.
    @inlinable @inline(__always)
    package subscript(_ slot: TenantSlot) -> UnsafeMutablePointer<TenantRecord> {
        records[pointer: slot.index]
    }

    /// Replaces the settings of `tenants`, or with nil of all. Returns the slots that differ.
    package mutating func refresh(
        epoch: UInt64, tenants: [TenantName]? = nil, settings: (TenantName) -> TenantSettings
    ) -> [TenantSlot] {
        self.epoch = epoch
        var changed: [TenantSlot] = []
        for index in tenants?.compactMap({ slots[$0] }) ?? Array(0..<Int32(records.count)) {
            let record = records[pointer: index]
            let fresh = settings(record.pointee.name)
            if fresh != record.pointee.settings {
                record.pointee.settings = fresh
                changed.append(TenantSlot(index))
            }
        }
        return changed
    }

    deinit {
        // The slab frees its own memory but does not deinitialize its elements.
        for index in 0..<Int32(records.count) { records[pointer: index].deinitialize(count: 1) }
    }
}
