import Base
import MQTT
import Policy

/// Identifies a trace, together with what the caller may see of it.
package struct TraceName: Equatable, Sendable, WireRecord {
    package private(set) var id: UInt64
    package private(set) var tenant: TenantName
    package private(set) var mayReadPayloads: Bool
    /// Whether the caller may see connections that ended before their tenant was known.
    package private(set) var maySeeAllTenants: Bool

    package init(id: UInt64, tenant: TenantName, mayReadPayloads: Bool, maySeeAllTenants: Bool) {
        self.id = id
        self.tenant = tenant
        self.mayReadPayloads = mayReadPayloads
        self.maySeeAllTenants = maySeeAllTenants
    }

    package static var blank: Self {
        Self(id: 0, tenant: .standard, mayReadPayloads: false, maySeeAllTenants: false)
    }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&id)
        wire.field(&tenant)
        wire.field(&mayReadPayloads)
        wire.field(&maySeeAllTenants)
    }
}

/// What a trace records. All conditions that are set apply.
package struct TraceOptions: Equatable, Sendable, WireRecord {
    package var clientID: [UInt8]?
    package var network: IPNetwork?
    private(set) var filter: [UInt8]?
    package var seconds: UInt16 = 60
    /// The most records per second on each worker.
    package var rate: UInt16 = 100
    package var hasPayloads = false

    package init() {}

    /// Selects the messages that match a topic filter, which may be that of a shared group.
    /// Returns false if the filter is invalid.
    package mutating func select(filter whole: [UInt8]) -> Bool {
        let parsed = whole.withRawSpan {
            try? TopicFilter.parse($0, ByteRange(whole: $0), .protocolLimits)
        }
        guard let parsed else { return false }
        filter = Array(whole[parsed.filter.range])
        return true
    }

    /// `topic` is empty for a record that concerns no message.
    package func selects(topic: UnsafeRawBufferPointer) -> Bool {
        guard let filter else { return true }
        guard !topic.isEmpty else { return false }
        return filter.withUnsafeBytes { TopicMatch.matches(filter: $0, topic: topic) }
    }

    package func selects(clientID candidate: some Sequence<UInt8>) -> Bool {
        clientID?.elementsEqual(candidate) ?? true
    }

    package func selects(address: IPAddress?) -> Bool {
        guard let network else { return true }
        return address.map(network.contains) ?? false
    }

    package static var blank: Self { Self() }

    package mutating func code(_ wire: inout Wire) {
        wire.bytes16(&clientID)
        wire.network(&network)
        wire.bytes16(&filter)
        wire.field(&seconds)
        wire.field(&rate)
        wire.field(&hasPayloads)
    }
}
