/// What one step of a purge has found in a part of a store.
package struct PurgeProgress: Sendable {
    package var data = TenantData()
    /// Whether the part has nothing that the purge must remove or wait for.
    package var isEmpty = true
    /// A later step in the same part removes what this one has found if it passes this number.
    package var newest: UInt64 = 0
    /// The key at which the next part starts. Empty after the last part.
    package var next: [UInt8] = []

    package init() {}
}

/// The stored data of a tenant that its clients could read.
package struct TenantData: Equatable, Sendable {
    /// The persistent sessions.
    package var sessions = 0
    /// The shared groups, and the queues in sinks for all tenants, that have messages.
    package var backlogs = 0
    package var retainedMessages = 0
    package var delayedMessages = 0

    package init() {}

    package var isEmpty: Bool { self == TenantData() }

    package mutating func add(_ other: TenantData) {
        sessions += other.sessions
        backlogs += other.backlogs
        retainedMessages += other.retainedMessages
        delayedMessages += other.delayedMessages
    }
}
