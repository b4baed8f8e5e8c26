/// The results of one group of a scenario.
package struct RunGroup: Sendable, Equatable, Codable {
    /// The counts that a table shows.
    package static let columns = [
        "sent", "unacknowledged", "received", "lost", "excused", "duplicates", "violations",
        "disconnects",
    ]

    package var name: String
    /// By their names in thresholds.
    package var counts: [String: Int]
    package var latency: LatencySummary?

    package init(name: String, counts: [String: Int], latency: LatencySummary?) {
        (self.name, self.counts, self.latency) = (name, counts, latency)
    }

    private enum CodingKeys: String, CodingKey {
        case name, counts
        case latency = "latency_us"
    }
}

/// The outcome of a scenario's threshold or command.
package struct RunCheck: Sendable, Equatable, Codable {
    package var condition: String
    package var found: String
    package var passed: Bool

    package init(_ condition: String, found: String, passed: Bool) {
        (self.condition, self.found, self.passed) = (condition, found, passed)
    }
}
