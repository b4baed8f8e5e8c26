import Base
import Inbox
import NodeAPI
import NodeServices
import Policy

/// What an operator does with streams, on any node.
///
/// Each value serves one request, on a thread of its own. If it fails after it has stored a
/// definition, a `DefinitionSupervisor` completes the change.
package struct StreamAdministration {
    package let channel: NodeChannel
    private let deadline: Instant

    package init(channel: NodeChannel) {
        self.channel = channel
        deadline = channel.now + ManagementLimits.operationTime
    }

    package static func run<Value: Sendable>(
        on gateway: AdminGateway, _ body: @escaping @Sendable (StreamAdministration) throws -> Value
    ) async throws(QueueError) -> Value {
        try await NodeChannel.run(on: gateway) { try body(StreamAdministration(channel: $0)) }
    }

    package func status(of stored: [Versioned<StoredStream>]) -> [StreamStatus] {
        zip(stored, StreamPartitions.responses(of: stored.map(\.record), channel)).map {
            StreamStatus($0.record, revision: $0.revision, $1)
        }
    }

    /// The effective `limits.streamBytes`. The stream addresses the request, and need not exist.
    package func budget(beside stream: StoredStream) throws(QueueError) -> Int {
        let response = channel.ask(StreamPartitions(stream, channel)[0].request(.streamBudget))
        guard let budget = response.bytes.flatMap({ Int(String(decoding: $0, as: UTF8.self)) })
        else { throw QueueError(response) }
        return budget
    }

    /// Says which stored messages `new` would delete, or returns nil if they all stay.
    package func loss(from old: StoredStream, to new: StoredStream) throws(QueueError) -> String? {
        guard new.bytes < old.bytes || new.age < old.age else { return nil }
        let held = StreamStatus(old, revision: 0, StreamPartitions.responses(of: [old], channel)[0])
        guard held.state != .unavailable else { throw .lossUnknown(old.subject) }
        let result = "deletes the oldest of its \(held.messages) messages"
        // Each partition has an equal part of `keep.bytes`.
        let part = UInt64(new.bytes / old.partitions)
        if new.bytes < old.bytes, held.partitions.contains(where: { $0.bytes > part }) {
            return "keep.bytes of \(Units.text(bytes: new.bytes)) \(result)"
        }
        guard new.age < old.age, let oldest = held.oldestAt,
            Duration.milliseconds(channel.wallTime.lead(over: WallTime(milliseconds: oldest)))
                >= new.age
        else { return nil }
        return "keep.age of \(Units.text(duration: new.age)) \(result)"
    }

    /// Returns when the stream's routes hold on every node.
    package func put(
        _ wanted: StoredStream, if condition: StoredChange.Condition,
        isTenantsRequest: Bool = false,
        acceptsLoss: Bool = false
    )
        throws(QueueError)
        -> (status: StreamStatus, isNew: Bool)
    {
        let quota = StreamQuota(
            clusterBytes: try budget(beside: wanted),
            tenantBytes: channel.configuration.tenants.settings(for: wanted.tenant)
                .totalStreamBytes,
            isTenantsRequest: isTenantsRequest
        )
        let (old, new, revision) = try channel.update(
            wanted.key, wanted.subject, if: condition, until: deadline,
            loss: { old, new throws(QueueError) in try acceptsLoss ? nil : loss(from: old, to: new)
            }
        ) {
            (old: StoredStream?, all) throws(QueueError) in
            var new = wanted
            new.number = old?.number ?? wanted.number
            new.createdAt = old?.createdAt ?? channel.wallTime
            try quota.check(new, replacing: old, among: all.streams().map(\.record))
            return new
        }
        do {
            // Of requests that have passed the check at the same time, the later ones are undone.
            let earlier = channel.configuration.snapshot.streams().filter { $0.revision < revision }
            try quota.check(new, replacing: old, among: earlier.map(\.record))
        } catch {
            var undone = old ?? new
            undone.isDeleted = old == nil
            if let next = try channel.put(undone, replacing: revision) {
                try channel.enforce((undone, next), until: deadline)
            }
            throw error
        }
        try channel.enforce((new, revision), until: deadline)
        return (
            StreamStatus(
                new, revision: revision, StreamPartitions.responses(of: [new], channel)[0]),
            old == nil
        )
    }

    package func delete(_ record: StoredStream, if condition: StoredChange.Condition)
        throws(QueueError)
    {
        try channel.delete(record.key, record.subject, if: condition, until: deadline) {
            (_: StoredStream) in
        }
    }

    /// See `StreamPurge.run`.
    package func purge(
        _ record: StoredStream, before time: WallTime?, filter: [UInt8]?,
        from start: StreamPurge.Place
    ) throws(QueueError) -> StreamPurge.Outcome {
        try StreamPurge(StreamPartitions(record, channel), before: time, filter: filter).run(
            from: start)
    }
}
