import APIModel
import Base
import EventLoops
import KV
import NodeAPI
import Policy

/// Builds the body of `/metrics` in the Prometheus text format.
struct MetricsPage {
    /// The label values of a sample, in the order of the family's labels, and its value.
    private typealias Sample = (labels: [String], value: any Numeric)

    private(set) var text = ""

    // MARK: Metrics

    mutating func addProcess(_ admin: AdminState, silentLoops: Int, connections: UInt64) {
        add(.buildInfo, [([admin.version], 1)])
        add(.startTime, value: Double(admin.startedAtMilliseconds) / 1_000)
        add(.residentMemory, value: ProcessStatistics.residentBytes)
        add(.processorTime, value: ProcessStatistics.processorSeconds)
        add(
            .openDescriptors,
            value: ProcessStatistics.openDescriptors(connections: Int(clamping: connections)))
        add(.descriptorLimit, value: DescriptorLimit.current)
        add(.silentLoops, value: silentLoops)
        add(.httpRequests, value: admin.requestCount)
        add(.openHTTPRequests, value: admin.openCount)
        add(.evictedHTTPConnections, value: admin.evictedConnectionCount)
        // Listeners may share a file, and a file may hold several CRLs.
        let expiries = admin.certificates.flatMap(\.current.expiries).map {
            ([$0.path, $0.subject], $0.at.milliseconds / 1_000)
        }
        let earliest = Dictionary(expiries, uniquingKeysWith: min)
            .sorted { $0.key.lexicographicallyPrecedes($1.key) }
        add(.certificateExpiry, earliest.map { ($0.key, $0.value) })
    }

    mutating func addLoops(_ node: NodeMetrics) {
        for row in MetricTable.rows {
            switch row.kind {
            case .counter, .gauge, .common: add(row.family, value: node[row.metric])
            case .loopTime:
                add(
                    row.family,
                    node.loops.map { (["\($0.worker.rawValue)"], Double($0[row.metric]) / 1e9) })
            case .memory, .handedBack: break
            }
        }
        add(.memory, MetricTable.memoryRows.map { ([$0.name], node[$0.metric]) })
        add(.handedBack, MetricTable.handBackRows.map { ([$0.name], node[$0.metric]) })
        for id in LatencyID.allCases { add(id.family, histogram: node[latency: id]) }
    }

    mutating func addServices(_ registry: ServiceMetricRegistry) {
        for reading in registry.readings {
            add(MetricFamily(reading.metric), reading.samples.map { ($0.labels, $0.value) })
        }
    }

    mutating func addListeners(_ node: NodeMetrics) {
        let listeners = node.listeners
        add(.listenerConnections, listeners.map { ([$0.name], $0.connections) })
        add(.listenerBytesIn, listeners.map { ([$0.name], $0.bytesIn) })
        add(.listenerBytesOut, listeners.map { ([$0.name], $0.bytesOut) })
    }

    mutating func addRanges(_ node: NodeMetrics) {
        let replicas = node.replicas
        func samples(_ value: (MetricsSnapshot.Replica) -> UInt64?) -> [Sample] {
            replicas.compactMap { replica in
                value(replica).map { (["\(replica.range.store)", "\(replica.range.number)"], $0) }
            }
        }
        add(.rangeLeader, samples { $0.isLeader ? 1 : 0 })
        add(.rangeBytes, samples { $0.size.bytes })
        add(.rangeKeys, samples { $0.size.keys })
        add(.rangeMessages, samples { $0.range.store == .inbox ? $0[.storedMessages] : nil })
        add(.rangeLag, samples { $0.lag })
    }

    /// The `unused` tenants have no traffic yet. Their counters of messages are listed with 0,
    /// because Prometheus does not count the value with which a series first appears.
    mutating func addTenants(_ tenants: [MetricsSnapshot.Tenant], unused: [String]) {
        add(.tenantConnections, tenants.map { ([$0.name], $0.connections) })
        let traffic = tenants.map { ($0.name, $0.traffic) } + unused.map { ($0, Traffic()) }
        add(
            .tenantMessages,
            traffic.flatMap { name, traffic -> [Sample] in
                [([name, "in"], traffic.messagesIn), ([name, "out"], traffic.messagesOut)]
            })
        add(.tenantBytesIn, tenants.map { ([$0.name], $0.bytesIn) })
        add(.tenantBytesOut, tenants.map { ([$0.name], $0.bytesOut) })
        var events: [Sample] = []
        var drops: [Sample] = []
        var used: [Sample] = []
        var limits: [Sample] = []
        for tenant in tenants {
            for kind in EventKind.allCases {
                guard let count = tenant.events[kind.rawValue] else { continue }
                events.append(([tenant.name, kind.name], count))
            }
            for reason in DropReason.allCases {
                guard let count = tenant.drops[reason.rawValue] else { continue }
                drops.append(([tenant.name, reason.name], count))
            }
            for quota in tenant.quotas {
                used.append(([tenant.name, quota.resource.name], quota.used))
                limits.append(([tenant.name, quota.resource.name], quota.limit))
            }
        }
        add(.events, events)
        add(.drops, drops)
        add(.quotaUsed, used)
        add(.quotaLimit, limits)
        add(.tenantBuffered, tenants.map { ([$0.name], $0.bufferedBytes) })
        add(.tenantMemory, tenants.map { ([$0.name], $0.memoryBytes) })
        add(.tenantDisk, tenants.map { ([$0.name], $0.diskBytes) })
        add(.tenantDelayed, tenants.map { ([$0.name], $0.delayedBytes) })
        add(.tenantExpiringCertificates, tenants.map { ([$0.name], $0.expiringCertificates) })
    }

    mutating func addTopics(_ topics: [MetricsSnapshot.Topic]) {
        func samples(_ received: Traffic.Counter, _ sent: Traffic.Counter) -> [Sample] {
            topics.flatMap { topic -> [Sample] in
                [
                    ([topic.tenant, topic.name, "in"], topic.traffic[received]),
                    ([topic.tenant, topic.name, "out"], topic.traffic[sent]),
                ]
            }
        }
        add(.topicMessages, samples(.messagesIn, .messagesOut))
        add(.topicBytes, samples(.bytesIn, .bytesOut))
    }

    // MARK: The format

    private mutating func add(_ family: MetricFamily, _ samples: [Sample]) {
        text += "# HELP apus_\(family.name) \(family.help)\n"
        text += "# TYPE apus_\(family.name) \(family.kind.rawValue)\n"
        for sample in samples { line(family.name, family.labels, sample) }
    }

    private mutating func add(_ family: MetricFamily, value: (some Numeric)?) {
        if let value { add(family, [([], value)]) }
    }

    private mutating func add(_ family: MetricFamily, histogram: LatencyHistogram) {
        add(family, [])
        var count: UInt64 = 0
        let bounds = LatencyHistogram.bounds.map { "\($0)" } + ["+Inf"]
        for (bound, bucket) in zip(bounds, histogram.buckets) {
            count &+= bucket
            line(family.name + "_bucket", family.labels, ([bound], count))
        }
        line(family.name + "_sum", [], ([], histogram.seconds))
        line(family.name + "_count", [], ([], count))
    }

    private mutating func line(_ name: String, _ labels: [String], _ sample: Sample) {
        let pairs = zip(labels, sample.labels).map { "\($0)=\"\(Self.escaped($1))\"" }
        let list = pairs.isEmpty ? "" : "{" + pairs.joined(separator: ",") + "}"
        text += "apus_\(name)\(list) \(sample.value)\n"
    }

    /// Works on scalars, because a quote and a combining mark after it are one `Character`.
    private static func escaped(_ value: String) -> String {
        var escaped = ""
        for scalar in value.unicodeScalars {
            switch scalar {
            case "\\": escaped += "\\\\"
            case "\"": escaped += "\\\""
            case "\n": escaped += "\\n"
            case _: escaped.unicodeScalars.append(scalar)
            }
        }
        return escaped
    }
}
