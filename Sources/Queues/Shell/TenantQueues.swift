import Base
import Inbox
import NodeAPI
import Policy

/// The operations on the queues that a sink for all tenants has in its tenants. They block the
/// thread that uses the channel.
package struct TenantQueues {
    private let sink: StoredConnector
    private let channel: NodeChannel

    package init(of sink: StoredConnector, _ channel: NodeChannel) {
        self.sink = sink
        self.channel = channel
    }

    /// The queues, or the dead letters, that have messages. There is at most one for each tenant.
    package func backlogs(ofLetters: Bool = false) throws(QueueError) -> [TenantBacklog] {
        var query = TenantBacklogQuery(
            queueID: ofLetters ? sink.tenantLettersID : sink.tenantQueueID)
        var all: [TenantBacklog] = []
        while true {
            let response = channel.ask(.tenantBacklogs(query))
            guard let bytes = response.bytes else { throw QueueError(response) }
            guard let page = TenantBacklogPage.decode(bytes) else {
                throw QueueError(.refused(.busy))
            }
            all += page.entries
            guard let next = page.nextBucket else { return all }
            query.firstBucket = next
        }
    }
}
