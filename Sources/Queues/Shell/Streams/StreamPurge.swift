import Base
import Inbox
import NodeAPI
import Policy

/// Deletes the older messages of a stream, or those of some topics, for one request of an operator.
///
/// Without a filter, each partition is trimmed. With one, its messages are read, and the matches
/// are overwritten. It blocks the thread that uses the channel.
package struct StreamPurge {
    /// Where a purge continues. The offset 0 is the start of the partition.
    package struct Place: Sendable, LosslessStringConvertible {
        package var partition = 0
        package var offset: UInt64 = 0

        package init() {}

        package init?(_ text: String) {
            let parts = text.split(separator: "-", omittingEmptySubsequences: false)
            guard parts.count == 2, let number = UInt8(parts[0]), let offset = UInt64(parts[1])
            else {
                return nil
            }
            partition = Int(number)
            self.offset = offset
        }

        package var description: String { "\(partition)-\(offset)" }
    }

    /// What one request has done.
    package struct Outcome: Sendable {
        /// The messages that a filter has matched.
        package var erased: UInt64 = 0
        /// Nil if the purge is complete.
        package var next: Place?
    }

    /// Leaves time for the last step, and for the response, within the timeout of a request.
    private static let workTime = ManagementLimits.operationTime / 2

    private let partitions: StreamPartitions
    /// Nil for messages of any time.
    private let time: WallTime?
    private let filter: [UInt8]?
    private let deadline: Instant

    init(_ partitions: StreamPartitions, before time: WallTime?, filter: [UInt8]?) {
        self.partitions = partitions
        self.time = time
        self.filter = filter
        deadline = partitions.channel.now + Self.workTime
    }

    /// When it is complete, no later read or backup has the messages.
    func run(from start: Place) throws(QueueError) -> Outcome {
        var outcome = Outcome()
        if let filter {
            outcome = try erase(filter, from: start)
        } else if start.partition < partitions.record.partitions {
            try trim()
        }
        if outcome.next == nil, try !waitForDeletion() {
            outcome.next = Place()
            outcome.next?.partition = partitions.record.partitions
        }
        return outcome
    }

    private var lastMillisecond: UInt64 { max(time?.milliseconds ?? .max, 1) - 1 }

    /// Trims each partition up to its first message of that time, or completely.
    private func trim() throws(QueueError) {
        guard
            let cursor = StreamCursor(
                partitions.record.layout, at: time.map { .since($0) } ?? .latest,
                ends: try partitions.ends())
        else { return }
        for (number, offset) in try partitions.seek(cursor, filter: []).offsets.enumerated() {
            try trim(number, before: offset)
        }
    }

    private func trim(_ number: Int, before offset: UInt64) throws(QueueError) {
        let queue = partitions[number]
        try queue.propose(
            .purgeStream(PurgeStreamCommand(queue.session, before: offset, wall: lastMillisecond)))
    }

    private func erase(_ filter: [UInt8], from start: Place) throws(QueueError) -> Outcome {
        let key = partitions.record.layout.onlyKey(of: filter)
        var outcome = Outcome()
        var place = start
        while place.partition < partitions.record.partitions {
            guard partitions.channel.now < deadline else {
                outcome.next = place
                break
            }
            var page: StreamPage?
            if key == nil || key?.partition == place.partition {
                // This deletes the rows that a purge under an earlier release has only hidden.
                if place.offset == 0 { try trim(place.partition, before: 0) }
                // With the time 0, the read also finds messages that have expired.
                var read = StreamRead(partitions[place.partition].session, offset: place.offset)
                read.filter = filter
                read.tag = key?.tag
                read.times = 0...lastMillisecond
                page = try partitions.read(read)
            }
            if let page { outcome.erased += try erase(page, in: partitions[place.partition]) }
            if let page, !page.isLast {
                place.offset = page.next
            } else {
                place.partition += 1
                place.offset = 0
            }
        }
        return outcome
    }

    private func erase(_ page: StreamPage, in queue: ManagedQueue) throws(QueueError) -> UInt64 {
        guard !page.items.isEmpty else { return 0 }
        let items = page.items.map {
            EraseStreamCommand.Item(
                offset: $0.offset, topic: ErasedTopic(page.topic(of: $0.record)))
        }
        let result = try queue.propose(.eraseStream(EraseStreamCommand(queue.session, items)))
        return NumberResult.decode(result)?.number ?? 0
    }

    /// Trimmed messages are deleted in steps, and a backup has them until then. Returns whether
    /// those that were trimmed before this call are gone.
    private func waitForDeletion() throws(QueueError) -> Bool {
        let firsts = try partitions.states().map(\.first)
        while zip(try partitions.states(), firsts).contains(where: { $0.deletingAt < $1 }) {
            guard partitions.channel.now < deadline else { return false }
            partitions.channel.runtime.wait(for: ManagementLimits.waitSlice)
        }
        return true
    }
}
