import Policy

/// The latencies that a node measures. The raw value is the index in `MetricsSnapshot.latency`.
package enum LatencyID: UInt8, CaseIterable, Sendable {
    case puback, connect, delivery, fsync, raftCommit, loopTurn

    package var family: MetricFamily {
        let (name, help) =
            switch self {
            case .puback:
                ("puback", "Time from reading a QoS 1 or 2 PUBLISH to its PUBACK or PUBREC.")
            case .connect:
                ("connect", "Time from reading a CONNECT to its successful CONNACK.")
            case .delivery:
                ("delivery", "Time from reading a PUBLISH to sending it to a connected subscriber.")
            case .fsync: ("fsync", "Duration of an fsync of the log.")
            case .raftCommit:
                ("raft_commit", "Time from a leader's append of a log entry to its commit.")
            case .loopTurn: ("loop_turn", "Duration of an iteration of a worker's event loop.")
            }
        return MetricFamily(name + "_duration_seconds", .histogram, ["le"], help)
    }
}

/// A metric as `/metrics` presents it. Those that are one number for each loop have a row in
/// `MetricTable`, and services register their own. The others are listed here.
package struct MetricFamily: Sendable {
    /// The Prometheus metric type.
    package enum Kind: String, Sendable {
        case counter, gauge, histogram
    }

    /// The name without the `apus_` prefix.
    package let name: String
    package let kind: Kind
    package let labels: [String]
    package let help: String

    init(_ name: String, _ kind: Kind, _ labels: [String], _ help: String) {
        self.name = name
        self.kind = kind
        self.labels = labels
        self.help = help
    }

    package init(_ metric: ServiceMetric) {
        switch metric.kind {
        case .counter: self.init(metric.name, .counter, metric.labels, metric.help)
        case .gauge: self.init(metric.name, .gauge, metric.labels, metric.help)
        }
    }

    /// The names of all series of the built-in metrics, which no service may use.
    package static let builtInNames = Set(
        sections.flatMap(\.families).flatMap { family in
            let suffixes = family.kind == .histogram ? ["", "_bucket", "_sum", "_count"] : [""]
            return suffixes.map { family.name + $0 }
        })

    /// Every built-in metric, under the headings of Docs/Reference/METRICS.md.
    package static let sections: [(title: String, families: [MetricFamily])] =
        [("Latency", LatencyID.allCases.map(\.family))]
        + MetricTable.sections.map { ($0.title, $0.rows.map(\.family)) } + [
            (
                "By tenant",
                [
                    tenantConnections, tenantMessages, tenantBytesIn, tenantBytesOut, events, drops,
                    quotaUsed, quotaLimit, tenantBuffered, tenantMemory, tenantDisk, tenantDelayed,
                    tenantExpiringCertificates,
                ]
            ),
            ("By topic", [topicMessages, topicBytes]),
            ("Direct delivery", [handedBack]),
            ("By listener", [listenerConnections, listenerBytesIn, listenerBytesOut]),
            ("By range", [rangeLeader, rangeBytes, rangeKeys, rangeMessages, rangeLag]),
            (
                "Process",
                [
                    buildInfo, startTime, residentMemory, memory, processorTime, openDescriptors,
                    descriptorLimit, certificateExpiry, silentLoops, httpRequests, openHTTPRequests,
                    evictedHTTPConnections,
                ]
            ),
        ]

    // MARK: Tenants

    package static let tenantConnections = Self(
        "tenant_connections", .gauge, ["tenant"],
        "Connections by tenant. Tenants that are not listed are summed under an empty name.")
    package static let tenantBuffered = Self(
        "tenant_buffered_bytes", .gauge, ["tenant"],
        "Memory of the tenant's messages on their way to clients.")
    package static let tenantMemory = Self(
        "tenant_memory_bytes", .gauge, ["tenant"],
        "All memory that is charged to the tenant on this node.")
    package static let tenantDisk = Self(
        "tenant_disk_bytes", .gauge, ["tenant"],
        "All of the tenant's stored messages in the cluster, without replicas.")
    package static let tenantDelayed = Self(
        "tenant_delayed_bytes", .gauge, ["tenant"], "The tenant's delayed messages in the cluster.")
    package static let tenantExpiringCertificates = Self(
        "tenant_expiring_certificates", .gauge, ["tenant"],
        "Connected clients whose certificate expires within 30 days.")
    package static let topicMessages = Self(
        "topic_messages_total", .counter, ["tenant", "name", "direction"],
        "Messages that match a filter of TopicMetrics: published (in) and sent to clients (out).")
    package static let topicBytes = Self(
        "topic_bytes_total", .counter, ["tenant", "name", "direction"],
        "The payload bytes of those messages.")
    package static let tenantMessages = Self(
        "tenant_messages_total", .counter, ["tenant", "direction"],
        "Messages from clients and the API (in), and to clients (out), without events and sinks.")
    package static let tenantBytesIn = Self(
        "tenant_received_bytes_total", .counter, ["tenant"], "Bytes of MQTT packets received.")
    package static let tenantBytesOut = Self(
        "tenant_sent_bytes_total", .counter, ["tenant"], "Bytes of MQTT packets sent.")
    package static let events = Self(
        "events_total", .counter, ["tenant", "event"], "Events by tenant and kind.")
    package static let drops = Self(
        "messages_dropped_total", .counter, ["tenant", "reason"],
        "Dropped messages by tenant and reason.")
    package static let quotaUsed = Self(
        "tenant_quota_used", .gauge, ["tenant", "quota"],
        "Use of a quota that has a limit and is not a rate, as this node enforces it.")
    package static let quotaLimit = Self(
        "tenant_quota_limit", .gauge, ["tenant", "quota"], "The limit of that quota.")

    // MARK: Listeners

    package static let listenerConnections = Self(
        "listener_connections", .gauge, ["listener"], "Open client connections.")
    package static let listenerBytesIn = Self(
        "listener_received_bytes_total", .counter, ["listener"], "Bytes of MQTT packets received.")
    package static let listenerBytesOut = Self(
        "listener_sent_bytes_total", .counter, ["listener"], "Bytes of MQTT packets sent.")

    // MARK: Ranges

    package static let rangeLeader = Self(
        "range_leader", .gauge, ["store", "range"],
        "1 if this node's replica is the leader of the range, and otherwise 0.")
    package static let rangeBytes = Self(
        "range_size_bytes", .gauge, ["store", "range"], "Approximate size of this node's replica.")
    package static let rangeKeys = Self(
        "range_keys", .gauge, ["store", "range"],
        "Sessions and shared groups, routes, or retained topics in this node's replica.")
    package static let rangeMessages = Self(
        "range_queued_messages", .gauge, ["store", "range"],
        "Messages queued in this node's replica of an inbox range.")
    package static let rangeLag = Self(
        "range_lag_entries", .gauge, ["store", "range"],
        "Log entries that the slowest replica lacks. Only the leader reports it.")

    // MARK: The process

    package static let buildInfo = Self(
        "build_info", .gauge, ["version"], "Always 1. The version label gives the running version.")
    package static let startTime = Self(
        "start_time_seconds", .gauge, [], "Start time of the process in seconds since 1970.")
    package static let residentMemory = Self(
        "process_resident_memory_bytes", .gauge, [], "Resident memory of the process.")
    package static let memory = Self(
        "memory_bytes", .gauge, ["owner"], "Memory used by all loops, by owner.")
    package static let handedBack = Self(
        "deliveries_handed_back_total", .counter, ["cause"],
        "Messages that were on their way to a persistent subscriber directly, and had to be stored."
    )
    package static let processorTime = Self(
        "process_cpu_seconds_total", .counter, [], "User and system CPU time of the process.")
    package static let openDescriptors = Self(
        "process_open_fds", .gauge, [], "Open file descriptors.")
    package static let descriptorLimit = Self(
        "process_max_fds", .gauge, [], "The limit of open file descriptors.")
    package static let certificateExpiry = Self(
        "certificate_expiry_timestamp_seconds", .gauge, ["path", "kind"],
        "When a listener's certificate or CRL expires, in seconds since 1970.")
    package static let silentLoops = Self(
        "loops_silent", .gauge, [],
        "Loops that did not respond to this scrape; their last values are used.")
    package static let httpRequests = Self(
        "http_requests_total", .counter, [], "HTTP API requests received.")
    package static let openHTTPRequests = Self(
        "http_requests_open", .gauge, [], "HTTP API requests in progress.")
    package static let evictedHTTPConnections = Self(
        "http_connections_evicted_total", .counter, [],
        "Idle HTTP connections that were closed to make room for new ones.")
}

extension MetricDescriptor {
    package var family: MetricFamily {
        switch kind {
        case .counter: MetricFamily(name + "_total", .counter, [], help)
        case .gauge, .common: MetricFamily(name, .gauge, [], help)
        case .loopTime: MetricFamily(name, .gauge, ["loop"], help)
        case .memory: .memory
        case .handedBack: .handedBack
        }
    }
}
