import Base

/// The counters and failures of one simulated run.
package struct SimulationReport: Sendable {
    package var seed: UInt64
    package var counts: [(name: String, count: Int)] = []
    package var failures: [String] = []
    package var digest = SimulationDigest()
    package var marks: Set<SimulationMark> = []
    package var owed = OwedShares()
    /// When each fault began and ended.
    var timeline: [String] = []

    package var text: String {
        let numbers = counts.map { "\($0.name) \($0.count)" }.joined(separator: ", ")
        let summary = "seed \(seed): digest \(digest.text), \(numbers)"
        let times =
            failures.isEmpty || timeline.isEmpty
            ? [] : ["by time: " + timeline.joined(separator: ", ")]
        return ([summary] + (failures + times).map { "  " + $0 }).joined(separator: "\n")
    }
}
