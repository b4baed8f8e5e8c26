import Base
import Inbox
import KV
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

    /// Returns when no node routes a message without this revision of the sink. Does nothing for a
    /// sink of one tenant, whose routes are in `dist`.
    package func awaitRoutes(revision: UInt64, until deadline: Instant) throws(QueueError) {
        guard sink.allTenants != nil else { return }
        guard try barrier(revision).waitForRevision(until: deadline) else {
            throw .notInForce(sink.subject)
        }
        // A node that is down may only be cut off, and route until its last lease has ended.
        guard try channel.nodes().contains(where: { $0.state == .down }) else { return }
        channel.runtime.wait(for: RangeLimits.leaseTime + RangeLimits.leaseMargin)
    }

    /// Removes the queues of a sink for all tenants that has been deleted. If it fails, the audit
    /// of the `DefinitionSupervisor` does that.
    package func removeAll(until deadline: Instant) {
        guard sink.allTenants != nil, let current = try? channel.currentConfiguration() else {
            return
        }
        // An insert that is still on its way would create its queue again.
        _ = try? barrier(current.revision).wait(atMost: ManagementLimits.requestTime)
        _ = channel.complete(QueueAudit(.routine, wallTime: channel.wallTime), until: deadline)
    }

    private func barrier(_ revision: UInt64) -> InsertBarrier {
        InsertBarrier(queue: ManagedQueue(sink.deadLetterQueue, channel), revision: revision) {
            [channel] in channel.isClosed
        }
    }
}
