/// The results of a run over its measured interval, which excludes the warm-up.
package struct RunEnd: Sendable, Equatable, Codable {
    package var durationSeconds = 0.0
    package var sent = 0
    /// The number of expected deliveries, against which loss is counted.
    package var expected = 0
    package var received = 0
    package var lost = 0
    package var firstLost: [LostMessage]?
    package var duplicates = 0
    /// Those of the duplicates that MQTT allows after a failure.
    package var allowedDuplicates: Int?
    /// Publishes that were refused or never acknowledged. They do not count as lost.
    package var unacknowledged: Int?
    /// The version, cipher and key exchange group of the connections.
    package var tls: [String]?
    /// Of a scenario file.
    package var groups: [RunGroup]?
    package var stages: [RunStage]?
    package var checks: [RunCheck]?
    /// Why a scenario's remaining stages were skipped.
    package var endedEarly: String?
    /// Set in the last run of a search.
    package var capacity: RunCapacity?
    package var orderViolations = 0
    /// Deliveries to a client that did not subscribe to them, and deliveries whose payload was
    /// altered.
    package var misrouted: Int?
    package var corrupt: Int?
    package var receivedPerSecond = 0.0
    /// Nil for a run without messages.
    package var latency: LatencyCurve?
    /// How late messages were sent, because the generator was busy or the broker left the window
    /// full. It is included in every latency.
    package var sendDelay: LatencySummary?
    /// The broker's CPU time per message received.
    package var cpuPerMessage: CPUPerMessage?
    /// The cost of storing, in scenarios where messages wait for their receivers.
    package var storing: StoringCost?
    package var syscallsPerMessage: Double?
    /// The reason why `syscallsPerMessage` is missing.
    package var syscallsUnavailable: String?
    package var brokerCPUCores: Double?
    package var generatorCPUCores: Double?
    /// Whether the generator, not the broker, was the bottleneck.
    package var isGeneratorBound: Bool?
    package var memoryBeforeBytes: Int?
    package var memoryAfterBytes: Int?
    package var connections: Int?
    package var connectsPerSecond: Double?
    /// Clients of a storm that did not become ready.
    package var connectsRefused: Int?
    package var bytesPerConnection: Double?
    package var bytesByOwner: [OwnerBytes]?
    /// Caveats that a reader of the results needs to know.
    package var warnings: [String]?
    /// Of a run that was merged from shards.
    package var merge: RunMerge?

    package init() {}

    /// In microseconds. The cheapest bursts cost a broker more than ten times as much.
    private static let cpuPerMessageMin = 0.005

    /// Adds a warning if the measured processes used too little CPU to have served the run.
    package mutating func warnIfBrokerWasIdle() {
        guard let cpu = cpuPerMessage, cpu.whole < Self.cpuPerMessageMin else { return }
        let warning = "the process of --pid used almost no CPU; check that it is the broker"
        warnings = (warnings ?? []) + [warning]
    }

    private enum CodingKeys: String, CodingKey {
        case durationSeconds = "duration_seconds"
        case sent, expected, received, lost, duplicates
        case orderViolations = "order_violations"
        case misrouted, corrupt, unacknowledged, tls, groups, checks
        case stages, capacity
        case firstLost = "first_lost"
        case endedEarly = "ended_early"
        case allowedDuplicates = "allowed_duplicates"
        case receivedPerSecond = "received_per_second"
        case latency = "latency_us"
        case sendDelay = "send_delay_us"
        case cpuPerMessage = "cpu_us_per_message"
        case storing
        case syscallsPerMessage = "syscalls_per_message"
        case syscallsUnavailable = "syscalls_unavailable"
        case brokerCPUCores = "broker_cpu_cores"
        case generatorCPUCores = "generator_cpu_cores"
        case isGeneratorBound = "generator_bound"
        case memoryBeforeBytes = "memory_before_bytes"
        case memoryAfterBytes = "memory_after_bytes"
        case connections
        case connectsPerSecond = "connects_per_second"
        case connectsRefused = "connects_refused"
        case bytesPerConnection = "bytes_per_connection"
        case bytesByOwner = "bytes_by_owner"
        case warnings, merge
    }
}

/// The broker's CPU time for one message, in microseconds.
package struct CPUPerMessage: Sendable, Equatable, Codable {
    package var user: Double
    package var system: Double
    package var whole: Double { user + system }
    /// Nil if the run was too short to tell the kernel's share. `user` then holds the whole time.
    var split: (user: Double, system: Double)? { system > 0 ? (user, system) : nil }

    package init(user: Double, system: Double) {
        self.user = user
        self.system = system
    }
}

/// The rate and cost of messages that a broker accepted, acknowledged and stored.
package struct StoringCost: Sendable, Equatable, Codable {
    package var perSecond: Double
    /// The broker's CPU time per message, in microseconds.
    package var cpuPerMessage: Double?
    /// The bytes per message that the broker had written to disk by the time of its last
    /// acknowledgement.
    package var diskBytesPerMessage: Double?

    package init(perSecond: Double) { self.perSecond = perSecond }

    private enum CodingKeys: String, CodingKey {
        case perSecond = "per_second"
        case cpuPerMessage = "cpu_us_per_message"
        case diskBytesPerMessage = "disk_bytes_per_message"
    }
}

/// One row of the breakdown of the broker's memory.
package struct OwnerBytes: Sendable, Equatable, Codable {
    /// `session`, `connection`, `receive buffers`…
    package var owner: String
    package var bytes: Int
    /// The number of objects of this owner, if they can be counted.
    package var count: Int?

    package init(owner: String, bytes: Int, count: Int? = nil) {
        self.owner = owner
        self.bytes = bytes
        self.count = count
    }
}

/// The latencies of a whole run: value by percentile, in microseconds.
package struct LatencyCurve: Sendable, Equatable, Codable {
    /// The number of messages whose latency was recorded.
    package var count: Int
    package var mean: Double
    package var max: Double
    /// Sorted in ascending order of both percentile and value.
    package var points: [PercentilePoint]

    package init(count: Int, mean: Double, max: Double, points: [PercentilePoint]) {
        self.count = count
        self.mean = mean
        self.max = max
        self.points = points
    }

    /// The number of points for each halving of the remaining tail. 50, 75 and 87.5 are each one
    /// halving apart.
    private static let pointsPerHalving = 5
    private static let pointsMax = 200

    /// The curve of a histogram, given as a function from percentile (0 to 100) to microseconds.
    package init(count: Int, mean: Double, max: Double, valueAt: (Double) -> Double) {
        self.init(count: count, mean: mean, max: max, points: [])
        // Stop when the remaining tail holds less than one message.
        var rest = 1.0
        while rest * Double(count) >= 1, points.count < Self.pointsMax {
            let step = rest / 2 / Double(Self.pointsPerHalving)
            for index in 0..<Self.pointsPerHalving {
                let percentile = (1 - rest + Double(index) * step) * 100
                points.append(PercentilePoint(percentile: percentile, value: valueAt(percentile)))
            }
            rest /= 2
        }
        if count > 0 { points.append(PercentilePoint(percentile: 100, value: max)) }
    }

    /// The value of the first point at or above the percentile. Nil if there are no points.
    package func value(at percentile: Double) -> Double? {
        (points.first { $0.percentile >= percentile } ?? points.last)?.value
    }
}

/// One point of a latency curve: `percentile` per cent of the latencies are at most `value`.
package struct PercentilePoint: Sendable, Equatable, Codable {
    /// 0 to 100.
    package var percentile: Double
    /// Microseconds.
    package var value: Double

    package init(percentile: Double, value: Double) {
        self.percentile = percentile
        self.value = value
    }

    private enum CodingKeys: String, CodingKey {
        case percentile
        case value = "value_us"
    }
}
