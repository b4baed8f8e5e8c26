import Base
import Policy
import Queues
import Sinks

/// The connector of a sink whose destination is its own cluster.
final class RepublishConnector: SinkConnector {
    private let shape: Republish
    private let record: StoredConnector
    private let channel: NodeChannel

    init(_ shape: Republish, _ record: StoredConnector, _ channel: NodeChannel) {
        self.shape = shape
        self.record = record
        self.channel = channel
    }

    func maintain() {}
    func close() {}

    func send(_ batch: ArraySlice<SinkMessage>) -> SendResult {
        var publish = LocalPublish(
            batch.prefix(ManagementLimits.writeMessages), as: shape, by: record, channel)
        while !channel.isClosed {
            let seen = channel.wakeup.count
            if let result = publish.result() { return result }
            channel.wakeup.wait(after: seen, until: channel.now + SinkLimits.reviewInterval)
        }
        return SendResult(handled: 0, failure: ConnectorFailure(.temporary, "the sink has stopped"))
    }
}
