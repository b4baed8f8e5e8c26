import Base
import KV
import Policy

/// A snapshot of one worker's counters and gauges, returned in an admin response.
///
/// ```
///   worker u16 | values: list of u64 | tenants: list of
///      (name s16 | connections u64 | events: list of (kind u8, count u64) | drops: likewise
///       | bytes in u64 | bytes out u64 | list of quota)
///   | aggregated tenants u32 | list of listener | list of replica | list of histogram
///   | [list of topic]
/// ```
package struct MetricsSnapshot: Equatable, Sendable, WireRecord {
    /// A worker's counters for one tenant. Event kinds and drop reasons with a count of zero are
    /// omitted.
    package struct Tenant: Equatable, Sendable {
        package var name: String
        /// The tenant's connections on the whole node, not only on this worker.
        package var connections: UInt64 = 0
        package var events: [UInt8: UInt64] = [:]
        package var drops: [UInt8: UInt64] = [:]
        package var bytesIn: UInt64 = 0
        package var bytesOut: UInt64 = 0
        package var quotas: [Quota] = []
        /// On the whole node. They are encoded as quotas of the resources 255 to 252, which older
        /// releases skip.
        package var bufferedBytes: UInt64 = 0
        package var memoryBytes: UInt64 = 0
        package var diskBytes: UInt64 = 0
        package var delayedBytes: UInt64 = 0
        /// The worker's connections whose certificate expires soon. It is encoded as resource 251.
        package var expiringCertificates: UInt64 = 0

        package static var gauges: [WritableKeyPath<Tenant, UInt64>] {
            [\.bufferedBytes, \.memoryBytes, \.diskBytes, \.delayedBytes]
        }

        static var encodedGauges: [WritableKeyPath<Tenant, UInt64>] {
            gauges + [\.expiringCertificates]
        }

        package init(name: String) { self.name = name }

        /// Adds everything but the quotas.
        package mutating func add(_ other: Tenant) {
            connections &+= other.connections
            for gauge in Self.encodedGauges { self[keyPath: gauge] &+= other[keyPath: gauge] }
            events.merge(other.events, uniquingKeysWith: &+)
            drops.merge(other.drops, uniquingKeysWith: &+)
            bytesIn &+= other.bytesIn
            bytesOut &+= other.bytesOut
        }
    }

    package var worker: WorkerIndex
    /// Indexed by the raw value of `MetricID`.
    package private(set) var values: [UInt64]
    package var tenants: [Tenant] = []
    /// The number of tenants beyond `NodeRequestLimits.tenantsInMetrics`. They are aggregated in
    /// the last element of `tenants`, whose name is empty.
    package var aggregatedTenants: UInt32 = 0
    package var listeners: [Listener] = []
    package var replicas: [Replica] = []
    package var topics: [Topic] = []
    /// Indexed by the raw value of `LatencyID`.
    private var latency = LatencyID.allCases.map { _ in LatencyHistogram() }

    package init(worker: WorkerIndex) {
        self.worker = worker
        values = [UInt64](repeating: 0, count: MetricID.allCases.count)
    }

    package subscript(metric: MetricID) -> UInt64 {
        get { values[Int(metric.rawValue)] }
        set { values[Int(metric.rawValue)] = newValue }
    }

    package subscript(latency id: LatencyID) -> LatencyHistogram {
        get { latency[Int(id.rawValue)] }
        set { latency[Int(id.rawValue)] = newValue }
    }

    package static var blank: Self { Self(worker: WorkerIndex(0)) }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&worker)
        Self.code(known: &values, &wire)
        wire.field(&tenants)
        wire.field(&aggregatedTenants)
        wire.field(&listeners)
        wire.field(&replicas)
        Self.code(known: &latency, &wire)
        if wire.continues(if: !topics.isEmpty) { wire.field(&topics) }
    }

    /// Another release may have fewer or more metrics. The list keeps its length.
    private static func code<Value: WireValue>(known values: inout [Value], _ wire: inout Wire) {
        var sent = values
        wire.field(&sent)
        for (index, value) in zip(values.indices, sent) where wire.isReading {
            values[index] = value
        }
    }
}

/// A worker's report of its own health. That the worker responds at all is the most important
/// signal. It never leaves the node.
package struct WorkerHealth: Equatable, Sendable {
    package var worker: WorkerIndex
    package var isDraining = false
    /// An operator has drained the node.
    package var isOutOfService = false
    /// How many more nodes can fail without any range losing its quorum.
    package var toleratedFailures = 0
    /// Whether the worker's recent turns took too long.
    package var isLate = false
    /// Whether the node is low on memory, in which case new clients are rejected.
    package var isShortOfMemory = false
    /// The names of ranges without a leader; at most 100.
    package var leaderless: [String] = []
    /// Anything else that the worker needs before it can provide all guarantees, as human-readable
    /// text.
    package var obstacles: [String] = []
    /// Whether this node's disk is full while other nodes can still store.
    package var isDiskFull = false
    /// Whether a rebalance keeps new clients away. Set only by the first worker.
    package var isShedding = false
    package var view = ClusterView()

    package init(worker: WorkerIndex) { self.worker = worker }
}

extension MetricsSnapshot {
    /// Takes the clients' bytes from the listeners, because a loop also counts those of its links.
    package mutating func sumClientBytes() {
        self[.bytesIn] = listeners.reduce(0) { $0 &+ $1.bytesIn }
        self[.bytesOut] = listeners.reduce(0) { $0 &+ $1.bytesOut }
    }

    /// Adds a tenant's counters to the aggregate entry for tenants that are not reported
    /// individually.
    package mutating func hide(_ tenant: Tenant) {
        if aggregatedTenants == 0 { tenants.append(Tenant(name: "")) }
        aggregatedTenants += 1
        tenants[tenants.count - 1].add(tenant)
    }
}
