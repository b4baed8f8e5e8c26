/// The results of one group of a scenario.
package struct RunGroup: Sendable, Equatable, Codable {
    /// The counts that a table shows.
    package static let columns = [
        "sent", "unacknowledged", "received", "lost", "excused", "duplicates", "violations",
        "disconnects", "dropped",
    ]

    package var name: String
    /// By their names in thresholds.
    package var counts: [String: Int]
    package var latency: LatencySummary?
    package var acknowledgement: LatencySummary?
    package var connack: LatencySummary?

    package init(name: String, counts: [String: Int], latency: LatencySummary?) {
        (self.name, self.counts, self.latency) = (name, counts, latency)
    }

    /// The values of `columns`. `dropped` is empty if it is 0, so that most tables leave it out.
    package func cells(_ format: (Int) -> String) -> [String] {
        Self.columns.map { column in
            let count = counts[column] ?? 0
            return column == "dropped" && count == 0 ? NumberText.none : format(count)
        }
    }

    private enum CodingKeys: String, CodingKey {
        case name, counts
        case latency = "latency_us"
        case acknowledgement = "acknowledgement_us"
        case connack = "connack_us"
    }
}

/// The outcome of a scenario's threshold or command.
package struct RunCheck: Sendable, Equatable, Codable {
    package var condition: String
    package var found: String
    package var passed: Bool
    /// Of a threshold on a time.
    package var microseconds: Double?
    package var limitMicroseconds: Double?

    package init(_ condition: String, found: String, passed: Bool) {
        (self.condition, self.found, self.passed) = (condition, found, passed)
    }

    private enum CodingKeys: String, CodingKey {
        case condition, found, passed
        case microseconds = "found_us"
        case limitMicroseconds = "limit_us"
    }
}
