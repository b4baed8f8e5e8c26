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

    /// Returns when the stream's routes hold on every node.
    package func put(
        _ wanted: StoredStream, if condition: StoredChange.Condition, isTenantsRequest: Bool = false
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
            wanted.key, wanted.subject, if: condition, until: deadline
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
