import Base
import KV
import Policy

/// The parts of a snapshot that have labels, and their encodings.
///
/// ```
///   quota:      resource u8 | used u64 | limit u64
///   listener:   name s16 | connections u64 | bytes in u64 | bytes out u64
///   replica:    range id | is leader u8 | log index u64 | bytes u64 | keys u64
///               | optional lag u64 | stored: list of (metric u8, value u64)
///   topic:      tenant s16 | name s16 | traffic
///   histogram:  buckets: list of u64 | seconds, IEEE 754 u64
/// ```
extension MetricsSnapshot {
    /// A tenant's use of a limited resource, on the whole node.
    package struct Quota: Equatable, Sendable {
        package var resource: ResourceType
        package var used: UInt64
        package var limit: UInt64

        package init(resource: ResourceType, used: UInt64, limit: UInt64) {
            self.resource = resource
            self.used = used
            self.limit = limit
        }
    }

    /// A worker's share of one listener's traffic.
    package struct Listener: Equatable, Sendable, WireRecord {
        package var name: String
        package var connections: UInt64
        package var bytesIn: UInt64
        package var bytesOut: UInt64

        package init(name: String, connections: UInt64, bytesIn: UInt64, bytesOut: UInt64) {
            self.name = name
            self.connections = connections
            self.bytesIn = bytesIn
            self.bytesOut = bytesOut
        }

        package static var blank: Self { Self(name: "", connections: 0, bytesIn: 0, bytesOut: 0) }

        package mutating func code(_ wire: inout Wire) {
            wire.field(&name)
            wire.field(&connections)
            wire.field(&bytesIn)
            wire.field(&bytesOut)
        }
    }

    /// A worker's share of one of a tenant's `TopicMetrics`.
    package struct Topic: Equatable, Sendable, WireRecord {
        package private(set) var tenant, name: String
        package var traffic: Traffic

        package init(tenant: String, name: String, traffic: Traffic) {
            self.tenant = tenant
            self.name = name
            self.traffic = traffic
        }

        package static var blank: Self { Self(tenant: "", name: "", traffic: Traffic()) }

        package mutating func code(_ wire: inout Wire) {
            wire.field(&tenant)
            wire.field(&name)
            wire.field(&traffic)
        }
    }

    /// A replica that is homed on the worker.
    package struct Replica: Equatable, Sendable, WireRecord {
        package var range: RangeID
        package var isLeader: Bool
        /// The last applied entry of the log; 0 without a log.
        package var logIndex: UInt64
        package var size: RangeSize
        /// The entries that the slowest replica lacks. Only a leader with a log knows it.
        package var lag: UInt64?
        /// The replica's share of the metrics in `MetricTable.replicated`, by raw value.
        package var stored: [UInt8: UInt64] = [:]

        package init(
            range: RangeID, isLeader: Bool, logIndex: UInt64, size: RangeSize, lag: UInt64? = nil,
            stored: [UInt8: UInt64] = [:]
        ) {
            self.range = range
            self.isLeader = isLeader
            self.logIndex = logIndex
            self.size = size
            self.lag = lag
            self.stored = stored
        }

        package subscript(metric: MetricID) -> UInt64 {
            get { stored[metric.rawValue] ?? 0 }
            set { stored[metric.rawValue] = newValue }
        }

        package static var blank: Self {
            Self(range: .blank, isLeader: false, logIndex: 0, size: RangeSize())
        }

        package mutating func code(_ wire: inout Wire) {
            wire.field(&range)
            wire.field(&isLeader)
            wire.field(&logIndex)
            wire.field(&size.bytes)
            wire.field(&size.keys)
            wire.field(&lag)
            wire.dictionary(&stored, .u32)
        }
    }
}

extension MetricsSnapshot.Tenant: WireRecord {
    /// The gauges of the whole node. A quota with the limit 0 is unlimited.
    package init(_ name: TenantName, _ account: TenantAccount, _ settings: TenantSettings) {
        self.init(name: name.text)
        connections = UInt64(account.used(.totalConnections))
        bufferedBytes = UInt64(clamping: account.bufferedBytes)
        memoryBytes = UInt64(clamping: account[.memory] + account[.tls])
        diskBytes = UInt64(clamping: account.diskBytes)
        delayedBytes = UInt64(clamping: account[.delayed])
        quotas = ResourceType.allCases.filter { !$0.isRate }.map {
            .init(resource: $0, used: UInt64(account.used($0)), limit: UInt64($0.limit(settings)))
        }
    }

    package static var blank: Self { Self(name: "") }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&name)
        wire.field(&connections)
        wire.dictionary(&events, .u32)
        wire.dictionary(&drops, .u32)
        wire.field(&bytesIn)
        wire.field(&bytesOut)
        var rows = quotas.map { (number: $0.resource.rawValue, used: $0.used, limit: $0.limit) }
        for (position, gauge) in Self.encodedGauges.enumerated() where self[keyPath: gauge] > 0 {
            rows.append((.max - UInt8(position), self[keyPath: gauge], 0))
        }
        wire.list(&rows, .u32, blank: (0, 0, 0)) { wire, row in
            wire.field(&row.number)
            wire.field(&row.used)
            wire.field(&row.limit)
        }
        for (number, used, limit) in rows where wire.isReading {
            if let gauge = Self.encodedGauges.dropFirst(Int(UInt8.max - number)).first {
                self[keyPath: gauge] = used
            }
            // Skips a resource that only a later release knows.
            guard let resource = ResourceType(rawValue: number) else { continue }
            quotas.append(.init(resource: resource, used: used, limit: limit))
        }
    }
}

extension LatencyHistogram: WireValue {
    package static func read(from wire: inout Wire) -> Self {
        wire.require(
            Self(buckets: wire.read(), seconds: Double(bitPattern: wire.read())), or: Self())
    }

    package func write(to wire: inout Wire) { wire.put(buckets, seconds.bitPattern) }
}
