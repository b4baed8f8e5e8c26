/// The complete record of one `apus-perf` run: its setup, its per-second samples, the injected
/// faults and the results.
///
/// On disk a run is text with one JSON object per line (`RunLine`): a `run` line, then `second` and
/// `fault` lines as they occur, then a shard's `ledger` line, then one `end` line. A file may hold
/// several runs in sequence. An interrupted run has no `end` line but can still be
/// read and shown.
package struct RunRecord: Sendable, Equatable {
    package var head: RunHead
    /// In chronological order.
    package var samples: [RunSample] = []
    package var faults: [RunFault] = []
    /// Only a shard has one.
    package var ledger: RunLedger?
    /// Nil if the run did not finish.
    package var end: RunEnd?

    package init(head: RunHead) { self.head = head }

    /// The lines of this run, each with its line feed.
    package func text() throws -> String {
        var lines = [try RunLine.head(head).text()]
        for sample in samples { lines.append(try RunLine.sample(sample).text()) }
        for fault in faults { lines.append(try RunLine.fault(fault).text()) }
        if let ledger { lines.append(try RunLine.ledger(ledger).text()) }
        if let end { lines.append(try RunLine.end(end).text()) }
        return lines.joined()
    }
}

/// One second of a run.
package struct RunSample: Sendable, Equatable, Codable {
    /// The end of this second, in seconds since the end of the warm-up. Negative during the
    /// warm-up.
    package var atSeconds = 0.0
    /// Messages in this second. A delivery to each of ten subscribers counts ten times.
    package var sent = 0
    package var received = 0
    package var receivedPerSecond = 0.0
    /// The latency of the messages received in this second; nil if there were none.
    package var latency: LatencySummary?
    /// The time until a publish was acknowledged; nil if none was in this second.
    package var acknowledgement: LatencySummary?
    /// CPU time divided by elapsed time. 1 means one fully busy core.
    package var brokerCPUCores: Double?
    package var generatorCPUCores: Double?
    package var brokerMemoryBytes: Int?
    /// The bytes that the broker has written to disk since the end of the warm-up.
    package var brokerWrittenBytes: Int?
    /// The connections that were open at the end of this second. With `brokerMemoryBytes` this
    /// gives the bytes per connection.
    package var connections: Int?

    package init() {}

    private enum CodingKeys: String, CodingKey {
        case atSeconds = "at_seconds"
        case sent
        case received
        case receivedPerSecond = "received_per_second"
        case latency = "latency_us"
        case brokerCPUCores = "broker_cpu_cores"
        case generatorCPUCores = "generator_cpu_cores"
        case brokerMemoryBytes = "broker_memory_bytes"
        case brokerWrittenBytes = "broker_written_bytes"
        case acknowledgement = "acknowledgement_us"
        case connections
    }
}

/// A fault that was injected into the broker, such as stopping a node.
package struct RunFault: Sendable, Equatable, Codable {
    /// Uses the same time axis as `RunSample.atSeconds`.
    package var atSeconds: Double
    /// A short description, shown with the fault's marker in the plots.
    package var text: String

    package init(atSeconds: Double, text: String) {
        self.atSeconds = atSeconds
        self.text = text
    }

    private enum CodingKeys: String, CodingKey {
        case atSeconds = "at_seconds"
        case text
    }
}

/// Latency in microseconds, measured from a message's intended send time.
package struct LatencySummary: Sendable, Equatable, Codable {
    package var p50: Double
    package var p90: Double
    package var p99: Double
    package var p999: Double
    package var max: Double

    package init(p50: Double, p90: Double, p99: Double, p999: Double, max: Double) {
        self.p50 = p50
        self.p90 = p90
        self.p99 = p99
        self.p999 = p999
        self.max = max
    }

    private enum CodingKeys: String, CodingKey {
        case p50, p90, p99, max
        case p999 = "p99.9"
    }
}
