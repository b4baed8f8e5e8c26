/// The results of one stage of a scenario.
package struct RunStage: Sendable, Equatable, Codable {
    /// The name of the last stage, in which the run waits for outstanding messages.
    package static let drain = "drain"
    /// Further counts of a group: the publishes that a rate scheduled in the stage, and the
    /// deliveries, at any time, of stamped messages that were scheduled in it.
    package static let publishesDue = "publishesDue"
    package static let deliveriesDue = "deliveriesDue"
    /// The fewest deliveries that the stage's publishes cause in a group. Absent if it is unknown.
    package static let deliveriesMin = "deliveriesMin"
    /// The titles of `rows`.
    package static let columns = [
        "stage", "lasted", "group", "sent", "received", "connects", "failed", "disconnects",
        "latency p50", "latency p99", "ack p99", "CONNACK p99",
    ]

    package var name: String
    package var startSeconds: Double
    package var seconds: Double
    /// The share of its worst second in which a loop of the generator had work to do.
    package var generatorLoad: Double
    /// The CPU time of the broker's processes. Absent if they are unknown, or if one has exited.
    package var brokerCPUSeconds: Double?
    /// The groups that did anything.
    package var groups: [RunGroup]

    package init(
        name: String, startSeconds: Double, seconds: Double, generatorLoad: Double,
        groups: [RunGroup]
    ) {
        (self.name, self.startSeconds, self.seconds) = (name, startSeconds, seconds)
        (self.generatorLoad, self.groups) = (generatorLoad, groups)
    }

    /// A count of all groups together. A kind of message is already part of its group.
    package func total(_ count: String) -> Int {
        groups.filter { !$0.name.contains(".") }.reduce(0) { $0 + ($1.counts[count] ?? 0) }
    }

    /// A table with a row for each group. Only the first row names the stage.
    package var rows: [[String]] {
        groups.enumerated().map { position, group in
            func cell(_ name: String, _ format: (Int) -> String) -> String {
                group.counts[name].flatMap { $0 > 0 ? format($0) : nil } ?? NumberText.none
            }
            let head = [NumberText.short(name, 40), NumberText.time(seconds)]
            let rates = ["sent", "received"].map {
                cell($0) { NumberText.rate(Double($0) / seconds) }
            }
            let counts = ["connects", "failedConnects", "disconnects"].map {
                cell($0, NumberText.count)
            }
            let times: [Double?] = [
                group.latency?.p50, group.latency?.p99, group.acknowledgement?.p99,
                group.connack?.p99,
            ]
            let first: [String] = position == 0 ? head : ["", ""]
            return [first, [group.name], rates, counts, times.map(NumberText.latency)].flatMap {
                $0
            }
        }
    }

    private enum CodingKeys: String, CodingKey {
        case name, seconds, groups
        case startSeconds = "start_seconds"
        case generatorLoad = "generator_load"
        case brokerCPUSeconds = "broker_cpu_seconds"
    }
}

/// A group or a stage of a scenario, and what it does in words.
package struct RunPart: Sendable, Equatable, Codable {
    package var name: String
    package var text: String

    package init(name: String, text: String) { (self.name, self.text) = (name, text) }
}
