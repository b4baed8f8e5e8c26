import Base
import Policy

/// Predicts the size of a page of retained messages before it is requested.
///
/// A page is as large as the last one of its filter, or of its tenant. While a filter's first page
/// is in flight, further ones count as full. Owned by one worker. Filters share `slotCount` slots,
/// and a collision only costs a prediction.
struct PageSizes {
    private static var slotCount: Int { 256 }

    private var filters = [(key: UInt64, bytes: Int, until: Instant)](
        repeating: (0, 0, .zero), count: slotCount)
    /// By tenant slot. It halves with each smaller page.
    private var tenants: [Int] = []

    /// The size of the filter's last page. A small one counts for a second.
    func last(_ key: UInt64, now: Instant) -> Int? {
        let known = filters[Self.slot(key)]
        return known.key == key && now < known.until ? known.bytes : nil
    }

    func expected(_ key: UInt64, _ tenant: TenantSlot, now: Instant) -> Int {
        last(key, now: now) ?? (tenant.index < tenants.count ? tenants[Int(tenant.index)] : 0)
    }

    /// How long a guess or a small size counts. The filter's messages may grow, and an outdated
    /// small size would admit too many large reads.
    private static var predictionLifetime: Duration { .seconds(1) }

    /// Returns the share of `WorkerLimits.replayQueriesMax` for a page that is being requested.
    mutating func begin(_ key: UInt64, _ tenant: TenantSlot, now: Instant) -> Int {
        let bytes = expected(key, tenant, now: now)
        if last(key, now: now) == nil {
            filters[Self.slot(key)] = (
                key, WorkerLimits.retainedPageBytes, now + Self.predictionLifetime
            )
        }
        return 1 + bytes * WorkerLimits.replayQueriesMax / WorkerLimits.storageReadBytesMax
    }

    mutating func record(_ bytes: Int, _ key: UInt64, _ tenant: TenantSlot, now: Instant) {
        filters[Self.slot(key)] = (
            key, bytes,
            bytes < StorageReads.bytesMin ? now + Self.predictionLifetime : .distantFuture
        )
        while tenants.count <= tenant.index { tenants.append(0) }
        tenants[Int(tenant.index)] = max(bytes, tenants[Int(tenant.index)] / 2)
    }

    private static func slot(_ key: UInt64) -> Int { Int(key % UInt64(slotCount)) }
}
