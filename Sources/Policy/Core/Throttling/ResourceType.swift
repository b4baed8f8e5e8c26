/// A resource that a tenant can exhaust: either a total, which is acquired and released, or a rate.
public enum ResourceType: UInt8, CaseIterable, Sendable {
    case totalConnections
    case totalSessionMemoryBytes
    case totalConnectPerSecond
    case totalPersistentSessions
    case totalPersistentSessionSpaceBytes
    case totalTransientSubscriptions
    case totalPersistentSubscriptions
    case totalSharedSubscriptions
    case totalTransientSubscribePerSecond
    case totalPersistentSubscribePerSecond
    case totalTransientUnsubscribePerSecond
    case totalPersistentUnsubscribePerSecond
    case totalInboundBytesPerSecond
    case totalTransientFanOutBytesPerSeconds
    case totalPersistentFanOutBytesPerSeconds
    case totalRetainTopics
    case totalRetainMessageSpaceBytes
    case totalRetainedMessagesPerSeconds
    case totalRetainedBytesPerSecond
    case totalRetainMatchPerSeconds
    case totalRetainMatchBytesPerSecond

    /// The name of the setting that limits the resource. Events and metrics use the same name.
    public var name: String {
        let name = String(describing: self)
        return "T" + name.dropFirst()
    }

    /// True for a rate, which refills over time. A total must be released explicitly.
    @inlinable
    public var isRate: Bool {
        switch self {
        case .totalConnections, .totalSessionMemoryBytes, .totalPersistentSessions,
            .totalPersistentSessionSpaceBytes, .totalTransientSubscriptions,
            .totalPersistentSubscriptions, .totalSharedSubscriptions, .totalRetainTopics,
            .totalRetainMessageSpaceBytes:
            false
        case .totalConnectPerSecond, .totalTransientSubscribePerSecond,
            .totalPersistentSubscribePerSecond, .totalTransientUnsubscribePerSecond,
            .totalPersistentUnsubscribePerSecond, .totalInboundBytesPerSecond,
            .totalTransientFanOutBytesPerSeconds, .totalPersistentFanOutBytesPerSeconds,
            .totalRetainedMessagesPerSeconds, .totalRetainedBytesPerSecond,
            .totalRetainMatchPerSeconds, .totalRetainMatchBytesPerSecond:
            true
        }
    }

    /// The same as `limit(_:)`. A caller in another module would copy all the settings for that.
    package func limit(of tenant: UnsafeMutablePointer<TenantRecord>) -> Int {
        limit(tenant.pointee.settings)
    }

    /// Returns the effective limit. 0 means unlimited.
    package func limit(_ settings: borrowing TenantSettings) -> Int {
        switch self {
        case .totalConnections: settings.totalConnections
        case .totalSessionMemoryBytes: settings.totalSessionMemoryBytes
        case .totalConnectPerSecond: settings.totalConnectPerSecond
        case .totalPersistentSessions: settings.totalPersistentSessions
        case .totalPersistentSessionSpaceBytes: settings.totalPersistentSessionSpaceBytes
        case .totalTransientSubscriptions: settings.totalTransientSubscriptions
        case .totalPersistentSubscriptions: settings.totalPersistentSubscriptions
        case .totalSharedSubscriptions: settings.totalSharedSubscriptions
        case .totalTransientSubscribePerSecond: settings.totalTransientSubscribePerSecond
        case .totalPersistentSubscribePerSecond: settings.totalPersistentSubscribePerSecond
        case .totalTransientUnsubscribePerSecond: settings.totalTransientUnsubscribePerSecond
        case .totalPersistentUnsubscribePerSecond: settings.totalPersistentUnsubscribePerSecond
        case .totalInboundBytesPerSecond: settings.totalInboundBytesPerSecond
        case .totalTransientFanOutBytesPerSeconds: settings.totalTransientFanOutBytesPerSecond
        case .totalPersistentFanOutBytesPerSeconds: settings.totalPersistentFanOutBytesPerSecond
        case .totalRetainTopics: settings.totalRetainTopics
        case .totalRetainMessageSpaceBytes: settings.totalRetainMessageSpaceBytes
        case .totalRetainedMessagesPerSeconds: settings.totalRetainedMessagesPerSecond
        case .totalRetainedBytesPerSecond: settings.totalRetainedBytesPerSecond
        case .totalRetainMatchPerSeconds: settings.totalRetainMatchPerSecond
        case .totalRetainMatchBytesPerSecond: settings.totalRetainMatchBytesPerSecond
        }
    }
}
