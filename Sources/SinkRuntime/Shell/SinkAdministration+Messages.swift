import Base
import Inbox
import MQTT
import Policy
import Queues
import Sinks

/// Dead letters, and the message at which a partition is stuck.
extension SinkAdministration {
    package func deadLetters(of record: StoredConnector) -> DeadLetterQueue {
        DeadLetterQueue(of: .connector(record), channel, deadline: deadline)
    }

    /// Makes a dead letter of the oldest message of a partition that is paused or failing.
    package func skip(_ stored: Versioned<StoredConnector>, partition number: Int)
        throws(QueueError)
    {
        let partition = try status(of: [stored])[0].partitions[number]
        let queue = ManagedQueue(stored.record.queues[number], channel)
        guard partition.report.isFailing || partition.report.state == .paused,
            let seen = partition.queue.summary, let oldest = try queue.progress()?.oldestSequence,
            oldest != .max
        else {
            throw QueueError(
                .conflict,
                "partition \(number) of \(stored.record.subject) is not stuck at a message: it is "
                    + "\(partition.report.state), and has \(partition.queue.messages) queued")
        }
        guard let message = try queue.message(oldest) else { throw .lost }
        try deadLetters(of: stored.record).addSkipped(
            message, cause: partition.report.isFailing ? partition.report.lastError : nil)
        try queue.propose(.acknowledge([oldest], of: queue.session, seen.ownerEpoch))
        guard try queue.progress()?.oldestSequence != oldest else { throw .lost }
        // The owner still has the message in memory, so it must attach again.
        queue.detach(seen.ownerEpoch)
        while channel.now < deadline, try queue.summary().ownerEpoch == seen.ownerEpoch {
            channel.runtime.wait(for: ManagementLimits.waitSlice)
        }
    }

}
