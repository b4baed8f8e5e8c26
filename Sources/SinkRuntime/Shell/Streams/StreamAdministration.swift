import Base
import EventLoops
import Inbox
import NodeAPI
import NodeServices
import Policy

/// What an operator does with streams, on any node.
///
/// Each value serves one request, on a thread of its own. If it fails after it has stored a
/// definition, a `DefinitionSupervisor` completes the change.
package struct StreamAdministration {
    let channel: NodeChannel
    private let deadline = EventLoop.clock + SinkLimits.operationTime

    init(channel: NodeChannel) { self.channel = channel }

    package static func run<Value: Sendable>(
        on gateway: AdminGateway, _ body: @escaping @Sendable (StreamAdministration) throws -> Value
    ) async throws(SinkError) -> Value {
        try await NodeChannel.run(on: gateway) { try body(StreamAdministration(channel: $0)) }
    }

    package func status(of stored: [Versioned<StoredStream>]) -> [StreamStatus] {
        zip(stored, StreamPartitions.responses(of: stored.map(\.record), channel)).map {
            StreamStatus($0.record, revision: $0.revision, $1)
        }
    }

    /// Returns when the stream's routes hold on every node.
    package func put(_ wanted: StoredStream, if condition: StoredChange.Condition) throws(SinkError)
        -> (status: StreamStatus, isNew: Bool)
    {
        try channel.require(.budgets, for: "streams")
        let response = channel.ask(StreamPartitions(wanted, channel)[0].request(.streamBudget))
        guard let budget = response.bytes.flatMap({ Int(String(decoding: $0, as: UTF8.self)) })
        else { throw SinkError(response) }
        let quota = StreamQuota(
            clusterBytes: budget,
            tenantBytes: channel.configuration.tenants.settings(for: wanted.tenant).totalStreamBytes
        )
        let (old, new, revision) = try update(wanted, if: condition) { old, all throws(SinkError) in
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
            if let next = try channel.put(undone, replacing: revision) { try enforce(undone, next) }
            throw error
        }
        try enforce(new, revision)
        return (
            StreamStatus(
                new, revision: revision, StreamPartitions.responses(of: [new], channel)[0]),
            old == nil
        )
    }

    package func delete(_ record: StoredStream, if condition: StoredChange.Condition)
        throws(SinkError)
    {
        let (_, tombstone, revision) = try update(record, if: condition) {
            old, _ throws(SinkError) in
            guard var old else { throw SinkError(.notFound, "\(record.subject) not found") }
            old.isDeleted = true
            return old
        }
        try enforce(tombstone, revision)
    }

    /// Trims each partition up to its first message of that time, or completely.
    package func purge(_ record: StoredStream, before time: WallTime?) throws(SinkError) {
        let partitions = StreamPartitions(record, channel)
        guard
            let cursor = StreamCursor(
                record.layout, at: time.map { .since($0) } ?? .latest, ends: try partitions.ends())
        else { return }
        for (number, offset) in try partitions.seek(cursor, filter: []).offsets.enumerated() {
            let wall = max(time?.milliseconds ?? .max, 1) - 1
            try partitions[number].propose(
                .purgeStream(
                    PurgeStreamCommand(partitions[number].session, before: offset, wall: wall)))
        }
    }

    private func update(
        _ subject: StoredStream, if condition: StoredChange.Condition,
        _ change: (StoredStream?, StoredConfiguration) throws(SinkError) -> StoredStream
    ) throws(SinkError) -> (old: StoredStream?, new: StoredStream, revision: UInt64) {
        try channel.update(subject.key, subject.subject, if: condition, until: deadline, change)
    }

    private func enforce(_ record: StoredStream, _ revision: UInt64) throws(SinkError) {
        while !StreamPartitions(record, channel).reconcile(revision: revision) {
            guard
                record.isDeleted
                    || channel.configuration.snapshot.stream(record.name, in: record.tenant)?.record
                        .number == record.number
            else { throw SinkError(.conflict, "\(record.subject) was deleted meanwhile") }
            guard EventLoop.clock < deadline, !channel.isClosed else {
                throw SinkError(
                    .unknown,
                    "the change of \(record.subject) is stored, but not yet in force on every "
                        + "partition; see `apus ctl cluster status`, and repeat the "
                        + "request to wait for it"
                )
            }
            ThreadPause.wait(for: .milliseconds(10))
        }
    }
}
