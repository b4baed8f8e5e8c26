/// The recent samples of all nodes, oldest first.
package struct HistoryBody<Sample: ResponseBody>: ResponseBody {
    package let time, intervalSeconds: UInt64
    package let samples: [Sample]
    package let gaps: Inline<NodeGaps>

    package init(time: UInt64, intervalSeconds: UInt64, samples: [Sample], gaps: Inline<NodeGaps>) {
        self.time = time
        self.intervalSeconds = intervalSeconds
        self.samples = samples
        self.gaps = gaps
    }
}

/// The main metrics of one interval. Rates and drops are per second.
package struct MetricsSampleBody: ResponseBody {
    /// The totals of all sinks.
    package struct Sinks: ResponseBody {
        package let rate: Double
        package let delivered, queues: UInt64

        package init(rate: Double, delivered: UInt64, queues: UInt64) {
            self.rate = rate
            self.delivered = delivered
            self.queues = queues
        }
    }

    package let time: UInt64
    package let sinks: Sinks
    package var nodes = 0
    package var partial = false
    package var gauges: [String: UInt64] = [:]
    package var rates: [String: Double] = [:], drops: [String: Double] = [:]
    package var p50: [String: Double] = [:], p99: [String: Double] = [:]

    package init(time: UInt64, sinks: Sinks) {
        self.time = time
        self.sinks = sinks
    }
}

/// The metrics of a sink or source in one interval.
package struct ConnectorSampleBody: ResponseBody {
    package let time: UInt64
    package let rates: [String: Double]
    package let gauges: [String: UInt64]

    package init(time: UInt64, rates: [String: Double], gauges: [String: UInt64]) {
        self.time = time
        self.rates = rates
        self.gauges = gauges
    }
}
