import Base
import Inbox
import NodeAPI
import Policy
import Queues

/// The state of a sink or source in the whole cluster, from the ranges and owners of its queues.
package struct ConnectorStatus: Sendable {
    /// One partition.
    package struct Partition: Sendable {
        /// The name of the node, or nil while there is no owner.
        package let owner: String?
        package let queue: QueueState
        package let report: PartitionReport
    }

    package let record: StoredConnector
    package let revision: UInt64
    package let partitions: [Partition]
    package let deadLetters: QueueState

    /// Whether every owner works with this revision or a later one.
    var isInForce: Bool { partitions.allSatisfy { $0.report.revision >= revision } }

    /// Queries all ranges at once, and then all owners. What does not respond is `unknown`.
    /// See `QueueState.read` for `measured`, and `QueueState.addTenants` for `tenant`.
    static func read(
        _ stored: [(record: StoredConnector, revision: UInt64)], _ channel: NodeChannel,
        measured: [Int]? = nil, tenant: TenantName? = nil
    )
        throws(QueueError) -> [ConnectorStatus]
    {
        let nodes = try channel.nodes()
        let names = stored.flatMap(\.record.queues)
        let queues = QueueState.read(
            names + stored.map(\.record.deadLetterQueue), channel, measured: measured
        ) {
            $0 < names.count
        }
        let requests = zip(names, queues).map { name, queue in
            queue.summary?.owner.map { channel.send(.connector(.init(name, .report)), to: $0) }
        }
        var rest = Array(zip(queues, channel.wait(for: requests)))[...]
        return zip(stored, queues[names.count...]).map { entry, deadLetters in
            let problem = problem(reading: entry.record)
            defer { rest = rest.dropFirst(entry.record.partitions) }
            let own = rest.prefix(entry.record.partitions)
            let states = QueueState.addTenants(
                of: entry.record, only: tenant, to: own.map(\.0) + [deadLetters], channel
            ) { _ in true }
            let partitions = zip(states, own.map(\.1)).map { queue, response in
                let owner = nodes.first { $0.node == queue.summary?.owner?.node }
                return Partition(
                    owner: owner.map { $0.name.isEmpty ? "\($0.node.rawValue)" : $0.name },
                    queue: queue, report: report(response, queue, entry, problem))
            }
            return ConnectorStatus(
                record: entry.record, revision: entry.revision, partitions: partitions,
                deadLetters: states[own.count])
        }
    }

    static func unreadable(_ error: QueueError) -> String {
        "this release cannot read the stored definition (\(error)); store it again, or upgrade "
            + "this node"
    }

    private static func problem(reading record: StoredConnector) -> String? {
        do {
            _ = try ConnectorDefinition(record)
            return nil
        } catch {
            return unreadable(error)
        }
    }

    private static func report(
        _ response: AdminResponse?, _ queue: QueueState,
        _ stored: (record: StoredConnector, revision: UInt64), _ problem: String?
    ) -> PartitionReport {
        let record = stored.record
        var report = response?.bytes.flatMap { try? PartitionReport($0) } ?? PartitionReport()
        if report.revision == 0, report.state == .running { report.state = .starting }
        // The owner may have a release that reads the definition.
        if let problem, report.revision < stored.revision {
            report.state = .blocked
            report.lastError = problem
        }
        if !record.forwardsMessages { report.state = .paused }
        if queue.summary == nil || response != nil && response?.bytes == nil {
            report.state = .unknown
            let subject = queue.summary == nil ? "the range of the queue" : "the owner"
            report.lastError = "\(subject) does not respond; see `apus ctl cluster status`"
        }
        if queue.isStreamUnavailable {
            report.state = .unknown
            report.lastError =
                "a partition of the stream does not respond; see `apus ctl streams show`"
        }
        if queue.areTenantsUnavailable {
            report.state = .unknown
            report.lastError =
                "a range with queues of tenants does not respond; see `apus ctl cluster status`"
        }
        if record.isDeleted { report.state = .deleting }
        return report
    }
}
