/// Decides whether a batch may enlarge the records of tenants, before it is proposed.
///
/// Applying a batch never depends on this, so replicas agree whatever their memory, and stored data
/// always loads. Sizes are estimates of memory; see `StoredKind.memoryBytes`. Bounded by the
/// batches in progress on one node.
package struct StoredQuota: Sendable {
    /// The memory of the node, in bytes. A limit of 0 is unknown.
    package struct Memory: Sendable {
        package var used = 0
        package var limit = 0
        /// See `limits.memoryHighPercent`.
        package var highPercent = 80

        package init() {}
    }

    /// Why a batch is refused, with the remedy.
    package struct Refusal: Error, Equatable {
        package let text: String
    }

    /// The bytes by which a batch enlarges the records of each tenant.
    package typealias Growth = [TenantName: Int]

    /// Keys with a tenant share one in this many bytes of the node's memory.
    private static let memoryShare = 4
    /// Growth stops this far below `limits.memoryHighPercent`, where clients would be refused.
    private static let marginPercent = 10
    /// Up to this size a tenant's records may grow while memory is short, so it can still ban.
    private static let smallBytesMax = 256 << 10
    /// An existing user's password can always be replaced by a hash up to this size.
    private static let hashBytesMax = 256

    /// The growth of the batches that were admitted and have no result yet.
    private var pending: Growth = [:]

    package init() {}

    /// Admits a batch, whose growth must be passed to `finish` later. A key without a tenant can
    /// always add tenants, bans and keys, and is not limited to a share of the memory.
    package mutating func admit(
        _ batch: [StoredChange], to configuration: StoredConfiguration, isTenantKey: Bool,
        _ memory: Memory, quota: (TenantName) -> Int
    ) throws(Refusal) -> Growth {
        let counted = batch.filter { isTenantKey || [.user, .rules].contains($0.key.kind) }
        let growth = Self.growth(of: counted, configuration)
        let after = pending.merging(growth, uniquingKeysWith: +)
        let total = after.values.reduce(configuration.memoryBytes, +)
        for tenant in growth.keys.sorted() {
            let size = configuration.memoryBytes(of: tenant) + after[tenant, default: 0]
            let problem =
                Self.problem(size, quota: quota(tenant))
                ?? (isTenantKey ? Self.problem(size, total: total, memory) : nil)
                ?? Self.problem(size, whileUsing: memory)
            if let problem {
                throw Refusal(
                    text: "the records of tenant '\(tenant)' would take \(size) bytes, \(problem)")
            }
        }
        pending = after
        return growth
    }

    package mutating func finish(_ growth: Growth) {
        for (tenant, bytes) in growth {
            let left = pending[tenant, default: 0] - bytes
            pending[tenant] = left > 0 ? left : nil
        }
    }

    private static func problem(_ size: Int, quota: Int) -> String? {
        guard quota > 0, size > quota else { return nil }
        return "more than its quota of \(quota); delete some, or raise TotalStoredRecordBytes"
    }

    /// A tenant may take as much as it leaves free, so the largest tenants stop growing first.
    private static func problem(_ size: Int, total: Int, _ memory: Memory) -> String? {
        let share = memory.limit > 0 ? memory.limit / memoryShare : .max
        guard size > max(min(share, StoredLimits.bytesMax) - total, smallBytesMax) else {
            return nil
        }
        return "more than its share of the node's memory; delete some, or raise limits.memory"
    }

    private static func problem(_ size: Int, whileUsing memory: Memory) -> String? {
        let percent = max(memory.highPercent - marginPercent, memory.highPercent / 2)
        guard size > smallBytesMax, memory.limit > 0, memory.used > memory.limit / 100 * percent
        else { return nil }
        return "and the node uses more than \(percent) % of its memory; retry later, or raise "
            + "limits.memory"
    }

    private static func growth(
        of batch: [StoredChange], _ configuration: StoredConfiguration
    ) -> Growth {
        var growth = Growth()
        // The last change of a record decides its size.
        var seen: Set<StoredKey> = []
        for change in batch.reversed() where seen.insert(change.key).inserted {
            let key = change.key
            guard let tenant = key.tenant else { continue }
            let old = configuration[key.kind][key.bytes]?.byteCount
            if key.kind == .user, old != nil, let hash = change.value, hash.count <= hashBytesMax {
                continue
            }
            let new = change.value.map { key.bytes.count + 8 + $0.count }
            growth[tenant, default: 0] +=
                key.kind.memoryBytes(count: new == nil ? 0 : 1, bytes: new ?? 0)
                - key.kind.memoryBytes(count: old == nil ? 0 : 1, bytes: old ?? 0)
        }
        return growth.filter { $0.value > 0 }
    }
}

extension StoredKind {
    /// An estimate for a record's allocation and its entry in a page.
    private static let recordOverheadBytes = 64

    /// The estimated memory of records with this total size of keys and values. Rules are also
    /// kept parsed and indexed, and bans and keys have an index each.
    fileprivate func memoryBytes(count: Int, bytes: Int) -> Int {
        switch self {
        case .tenant, .user, .connector, .stream, .group, .purge, .restorePause, .deletedTenant,
            .loginRequirement:
            Self.recordOverheadBytes * count + bytes
        case .ban, .apiKey: 2 * (Self.recordOverheadBytes * count + bytes)
        case .rules: 16 * bytes
        }
    }
}

extension StoredConfiguration {
    /// The estimated memory of all records.
    fileprivate var memoryBytes: Int {
        StoredKind.allCases.reduce(0) {
            $0 + $1.memoryBytes(count: self[$1].count, bytes: self[$1].byteCount)
        }
    }

    /// The estimated memory of one tenant's records.
    package func memoryBytes(of tenant: TenantName) -> Int {
        StoredKind.allCases.reduce(0) { sum, kind in
            let start = StoredKey(kind: kind, tenant: tenant, name: []).bytes
            let bytes = self[kind].byteCount(from: start, to: start.dropLast() + [1])
            return sum + kind.memoryBytes(count: count(of: kind, in: .only(tenant)), bytes: bytes)
        }
    }
}
