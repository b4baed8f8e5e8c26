import Base
import KV

/// The metrics of all nodes, and their totals.
package struct ClusterMetricsBody: ResponseBody {
    /// The metrics of one node.
    package struct Node: ResponseBody {
        package let node, epoch: UInt64
        package let metrics: Inline<MetricValues>

        package init(node: UInt64, epoch: UInt64, metrics: Inline<MetricValues>) {
            self.node = node
            self.epoch = epoch
            self.metrics = metrics
        }
    }

    package let time: UInt64
    package let latencyBounds = LatencyHistogram.bounds
    package let total: MetricValues
    package var nodes: [Node] = []
    package var silent: [UInt64] = []

    package init(total: MetricValues, at time: WallTime) {
        self.total = total
        self.time = time.milliseconds
    }
}

/// Metrics by their names.
package struct MetricValues: ResponseBody {
    package var values: [String: UInt64] = [:]
    package var drops: [String: UInt64] = [:]
    package var latency: [String: LatencyHistogramBody] = [:]

    package init() {}
}

/// A histogram whose bounds are `ClusterMetricsBody.latencyBounds`.
package struct LatencyHistogramBody: ResponseBody {
    package let count: UInt64
    package let sum: Double
    package let buckets: [UInt64]

    package init(_ histogram: LatencyHistogram) {
        count = histogram.count
        sum = histogram.seconds
        buckets = histogram.buckets
    }
}
