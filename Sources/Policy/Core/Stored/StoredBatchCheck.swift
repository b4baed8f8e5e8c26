import Base

/// Tracks what the earlier changes of a batch would do, so that the whole batch can be checked
/// against conditions and limits before anything is changed. Bounded by the size of a batch.
struct StoredBatchCheck {
    /// The revision and the size of a record.
    struct Entry {
        var revision: UInt64
        var byteCount: Int
    }

    /// Each changed record after the changes so far; nil if it is deleted.
    private var changed: [[UInt8]: Entry?] = [:]
    /// The number of records under each limit. The key's name is empty.
    private var counts: [StoredKey: Int] = [:]
    private var addedBytes = 0
    private let version: ClusterVersion

    init(_ version: ClusterVersion) { self.version = version }

    /// The record after the changes so far, or nil if it would not exist.
    func entry(of key: StoredKey, in configuration: StoredConfiguration) -> Entry? {
        if let known = changed[key.bytes] { return known }
        return configuration[key.kind][key.bytes].map {
            Entry(revision: $0.revision, byteCount: $0.byteCount)
        }
    }

    /// Returns false if the change exceeds a limit. `old` is the result of `entry`.
    mutating func add(
        _ change: StoredChange, replacing old: Entry?, in configuration: StoredConfiguration
    ) -> Bool {
        let key = change.key
        let new = change.value.map {
            Entry(revision: configuration.revision + 1, byteCount: key.bytes.count + 8 + $0.count)
        }
        changed[key.bytes] = .some(new)
        let growth = (new?.byteCount ?? 0) - (old?.byteCount ?? 0)
        addedBytes += growth
        // A deletion is never refused for the size of its tombstone.
        if growth > 0, key.tenant != nil, key.kind != .purge,
            configuration.byteCount + addedBytes > StoredLimits.bytesMax
        {
            return false
        }
        guard (old == nil) != (new == nil) else { return true }
        let isPerTenant = key.kind == .ban || key.kind == .apiKey
        let group = StoredKey(kind: key.kind, tenant: isPerTenant ? key.tenant : nil, name: [])
        let before =
            counts[group]
            ?? configuration.count(of: key.kind, in: isPerTenant ? .only(key.tenant) : .all)
        counts[group] = before + (new == nil ? -1 : 1)
        return new == nil || before < StoredLimits.countMax(of: key.kind, in: version)
    }
}
