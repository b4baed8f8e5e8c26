import Base

/// A set that forgets each key after one to two times `IsolationLimits.delayerMemory`.
///
/// Owned by one worker. Beyond `IsolationLimits.recentKeysMax` in that time, it ignores new keys.
struct RecentKeys {
    private var newer: Set<SubscriberKey> = []
    private var older: Set<SubscriberKey> = []
    private var rotatesAt = Instant.zero

    mutating func insert(_ key: SubscriberKey, now: Instant) {
        rotate(now: now)
        if newer.count < IsolationLimits.recentKeysMax { newer.insert(key) }
    }

    mutating func contains(_ key: SubscriberKey, now: Instant) -> Bool {
        rotate(now: now)
        return newer.contains(key) || older.contains(key)
    }

    private mutating func rotate(now: Instant) {
        guard now >= rotatesAt else { return }
        older = now < rotatesAt + IsolationLimits.delayerMemory ? newer : []
        newer = []
        rotatesAt = now + IsolationLimits.delayerMemory
    }
}
