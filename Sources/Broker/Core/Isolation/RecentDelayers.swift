import Base

/// The subscribers that have recently delayed a publisher. They do not count as keeping up.
///
/// Owned by one worker. An entry stays for one to two times `IsolationLimits.delayerMemory`.
/// Bounded by the subscribers whose queues are nearly full in that time.
struct RecentDelayers {
    private var newer: Set<SubscriberKey> = []
    private var older: Set<SubscriberKey> = []
    private var rotatesAt = Instant.zero

    mutating func insert(_ key: SubscriberKey, now: Instant) {
        rotate(now: now)
        newer.insert(key)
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
