/// Tracks what the earlier changes of a batch would do, so that the whole batch can be checked
/// against conditions and limits before anything is changed. Bounded by the size of a batch.
struct StoredBatchCheck {
    /// The size of each changed record after the changes so far; nil if it is deleted.
    private var sizes: [StoredKey: Int?] = [:]
    /// The number of records under each limit. The key's name is empty.
    private var counts: [StoredKey: Int] = [:]
    private var addedBytes = 0

    /// The record's revision after the changes so far, or nil if it would not exist.
    func revision(of key: StoredKey, in configuration: StoredConfiguration) -> UInt64? {
        guard let size = sizes[key] else { return configuration[key.kind][key.bytes]?.revision }
        return size == nil ? nil : configuration.revision + 1
    }

    /// Returns false if the change exceeds a limit.
    mutating func add(_ change: StoredChange, to configuration: StoredConfiguration) -> Bool {
        let (key, bytes) = (change.key, change.key.bytes)
        let old: Int? = sizes[key] ?? configuration[key.kind][bytes]?.byteCount
        let new = change.value.map { bytes.count + 8 + $0.count }
        sizes[key] = .some(new)
        let growth = (new ?? 0) - (old ?? 0)
        addedBytes += growth
        if growth > 0, key.tenant != nil,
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
        return new == nil || before < StoredLimits.countMax(of: key.kind)
    }
}
