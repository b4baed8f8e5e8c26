import Base
import Inbox
import MQTT
import Policy
import Queues
import Sinks

/// Dead letters, and the message at which a partition is stuck.
extension SinkAdministration {
    /// A sink for all tenants has dead letters in each `tenant`.
    package func deadLetters(of record: StoredConnector, tenant: TenantName? = nil)
        throws(QueueError) -> DeadLetterQueue
    {
        let tenant = try Self.tenant(tenant, of: record)
        return DeadLetterQueue(of: .connector(record, tenant: tenant), channel, deadline: deadline)
    }

    /// Returns nil unless the sink serves all tenants.
    private static func tenant(_ named: TenantName?, of record: StoredConnector) throws(QueueError)
        -> TenantName?
    {
        guard let own = record.tenant else {
            if let named { return named }
            throw QueueError(.queryInvalid, "\(record.subject) serves all tenants; name a 'tenant'")
        }
        guard let named, named != own else { return nil }
        throw QueueError(.notFound, "\(record.subject) not found in tenant '\(named)'")
    }

    /// Makes a dead letter of the oldest message of a partition that is paused or failing. A sink
    /// for all tenants skips that of `tenant` instead, whose name decides the partition.
    package func skip(
        _ stored: Versioned<StoredConnector>, partition wanted: Int, tenant named: TenantName? = nil
    ) throws(QueueError) {
        let record = stored.record
        let tenant = try Self.tenant(named, of: record)
        let number = tenant.map(record.partition(ofTenant:)) ?? wanted
        let partition = try status(of: [stored], tenant: tenant)[0].partitions[number]
        let own = ManagedQueue(record.queues[number], channel)
        let queue = tenant.map { ManagedQueue(record.queue(of: $0), channel) } ?? own
        guard partition.report.isFailing || partition.report.state == .paused,
            let seen = partition.queue.summary, let oldest = try queue.progress()?.oldestSequence,
            oldest != .max
        else {
            throw QueueError(
                .conflict,
                "partition \(number) of \(record.subject) is not stuck at a message: it is "
                    + "\(partition.report.state), and has \(partition.queue.messages) queued"
                    + (tenant.map { " for tenant '\($0)'" } ?? ""))
        }
        let incarnation = try queue.summary().incarnation
        guard let message = try queue.message(oldest) else { throw .lost }
        try deadLetters(of: record, tenant: tenant).addSkipped(
            message, cause: partition.report.isFailing ? partition.report.lastError : nil)
        let finish = FinishCommand(
            queue: queue.session, incarnation: incarnation, sequences: [oldest])
        try queue.propose(
            tenant == nil
                ? .acknowledge([oldest], of: queue.session, seen.ownerEpoch) : .finish(finish))
        guard try queue.progress()?.oldestSequence != oldest else { throw .lost }
        // The owner still has the message in memory, so it must attach again.
        own.detach(seen.ownerEpoch)
        while channel.now < deadline, try own.summary().ownerEpoch == seen.ownerEpoch {
            channel.runtime.wait(for: ManagementLimits.waitSlice)
        }
    }
}
