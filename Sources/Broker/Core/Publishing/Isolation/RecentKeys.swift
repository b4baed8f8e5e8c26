import Base

/// A set that forgets each key after one to two times `IsolationLimits.delayerMemory`.
///
/// Owned by one worker. Beyond `IsolationLimits.recentKeysMax` in that time, it contains all keys.
struct RecentKeys {
    private var keys = TwoGenerations<SubscriberKey, Void>()
    private var rotatesAt = Instant.zero

    mutating func insert(_ key: SubscriberKey, now: Instant) {
        rotate(now: now)
        if keys.newerCount < IsolationLimits.recentKeysMax { keys.insert((), for: key) }
    }

    mutating func contains(_ key: SubscriberKey, now: Instant) -> Bool {
        rotate(now: now)
        return keys[key] != nil || keys.count >= IsolationLimits.recentKeysMax
    }

    private mutating func rotate(now: Instant) {
        guard now >= rotatesAt else { return }
        keys.rotate()
        if now >= rotatesAt + IsolationLimits.delayerMemory { keys.rotate() }
        rotatesAt = now + IsolationLimits.delayerMemory
    }
}
