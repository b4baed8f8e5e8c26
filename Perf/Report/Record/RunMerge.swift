/// The shards that a run was merged from.
package struct RunMerge: Sendable, Equatable, Codable {
    /// One generator's own results.
    package struct Generator: Sendable, Equatable, Codable {
        package var connections = 0
        package var sent = 0
        package var received = 0
        package var latency: LatencySummary?
        package var sendDelay: LatencySummary?
        /// In its busiest second.
        package var cpuCores: Double?

        package init() {}

        private enum CodingKeys: String, CodingKey {
            case connections, sent, received
            case latency = "latency_us"
            case sendDelay = "send_delay_us"
            case cpuCores = "cpu_cores"
        }
    }

    package var run: String
    /// In the order of their numbers.
    package var shards: [Generator]
    /// The most by which the generators' clocks can falsify a latency, in microseconds. Nil if
    /// that is unknown.
    package var clockError: Double?

    package init(run: String, shards: [Generator], clockError: Double?) {
        self.run = run
        self.shards = shards
        self.clockError = clockError
    }

    private enum CodingKeys: String, CodingKey {
        case run, shards
        case clockError = "clock_error_us"
    }

    /// A sentence about the accuracy of the latencies.
    package var clockStatement: String {
        guard let clockError, (0...1e15).contains(clockError) else {
            return "The clock error of the latencies is unknown: synchronize the generators with "
                + "NTP, or give each of them publishers and subscribers."
        }
        return "The generators' clocks can change a latency by at most "
            + NumberText.latency(clockError) + "."
    }
}
