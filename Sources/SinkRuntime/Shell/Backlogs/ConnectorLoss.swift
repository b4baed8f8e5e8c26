import Base
import Policy
import Queues
import Sinks

/// What a new definition of a sink or source does to its backlog and its dead letters.
///
/// The queues are read only if the definition tightens something that applies to them.
package struct ConnectorLoss: Sendable {
    /// Says which stored messages would be dropped. Nil if none is sure to be.
    package private(set) var cause: String?
    /// The changes that may be harmless.
    package private(set) var warnings: [String] = []

    /// Blocks, and may wait for the sink. A stored definition that cannot be read can always be
    /// replaced.
    package init(from stored: StoredConnector, to new: ConnectorDefinition, _ channel: NodeChannel)
        throws(QueueError)
    {
        guard let old = try? ConnectorDefinition(stored) else { return }
        let change = Change(stored: stored, old: old, new: new, channel: channel)
        cause = try change.queueLoss()
        if cause == nil { cause = try change.letterLoss() }
        if cause == nil { cause = try change.selectionLoss() }
        guard let age = change.shortenedOutage else { return }
        let now = channel.wallTime
        let late = try change.status().partitions.filter {
            $0.report.state != .running && Duration.seconds($0.queue.ageSeconds(at: now)) >= age
        }
        let loss = "outageMaxAge of \(Units.text(duration: age)) drops the oldest of its backlog"
        if late.contains(where: { $0.report.state == .retrying }) {
            cause = cause ?? loss
        } else if !late.isEmpty {
            warnings.append(loss + " if the destination is unreachable")
        }
    }
}

/// Compares two definitions of one sink or source with each other, and with its queues.
private struct Change {
    let stored: StoredConnector
    let old, new: ConnectorDefinition
    let channel: NodeChannel

    func selectionLoss() throws(QueueError) -> String? {
        do {
            return try SelectionKeeper(from: stored, to: new, channel)?.loss()
        } catch {
            throw .lossUnknown(stored.subject)
        }
    }

    /// What a sink has read from a stream is never displaced.
    func queueLoss() throws(QueueError) -> String? {
        guard old.sink?.source == nil, let limit = new.droppingBytes.queue,
            limit < old.droppingBytes.queue ?? .max,
            try status().partitions.contains(where: { Self.isFull($0.queue, limit) })
        else { return nil }
        return "queueBytes with dropOldest drops the oldest messages of its backlog"
    }

    func letterLoss() throws(QueueError) -> String? {
        guard let limit = new.droppingBytes.letters, limit < old.droppingBytes.letters ?? .max
        else { return nil }
        let letters = try status().deadLetters
        guard Self.isFull(letters, limit) else { return nil }
        return "deadLetters.queueBytes with dropOldest drops some of its "
            + "\(letters.messages) dead letters"
    }

    /// The new `outageMaxAge`, if it applies to more messages than the old one.
    var shortenedOutage: Duration? {
        guard let was = old.sink, let sink = new.sink, let age = sink.outageMaxAge else {
            return nil
        }
        let isShorter = was.outageMaxAge.map { age < $0 } ?? true
        return isShorter || was.outageQoS0Only && !sink.outageQoS0Only ? age : nil
    }

    func status() throws(QueueError) -> ConnectorStatus {
        let status = try ConnectorStatus.read([(record: stored, revision: 0)], channel)[0]
        guard status.deadLetters.isBacklogKnown,
            status.partitions.allSatisfy({ $0.report.state != .unknown })
        else { throw .lossUnknown(stored.subject) }
        return status
    }

    /// Whether one more message of the average size exceeds the limit.
    private static func isFull(_ queue: QueueState, _ limit: Int) -> Bool {
        let (messages, bytes) = queue.fullest
        return messages > 0 && bytes + bytes / messages > limit
    }
}
