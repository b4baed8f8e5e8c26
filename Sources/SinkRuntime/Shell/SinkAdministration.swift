import Base
import EventLoops
import NodeServices
import Policy
import Sinks

/// What an operator does with sinks and sources, on any node. The HTTP API and `ApusKit` use it.
///
/// Each value serves one request, on a thread of its own. The caller bounds their number.
package struct SinkAdministration {
    let role: StoredConnector.Role
    let channel: NodeChannel
    let deadline = EventLoop.clock + SinkLimits.operationTime

    package static func run<Value: Sendable>(
        _ role: StoredConnector.Role, on gateway: AdminGateway,
        _ body: @escaping @Sendable (SinkAdministration) throws -> Value
    ) async throws(SinkError) -> Value {
        try await NodeChannel.run(on: gateway) {
            try body(SinkAdministration(role: role, channel: $0))
        }
    }

    package func record(_ name: String) throws(SinkError) -> StoredConnector {
        guard let stored = channel.configuration.snapshot.connector(role, name) else {
            throw notFound(name)
        }
        return stored.record
    }

    package func status(of stored: [Versioned<StoredConnector>]) throws(SinkError)
        -> [ConnectorStatus]
    {
        try ConnectorStatus.read(stored.map { ($0.record, $0.revision) }, channel)
    }

    // MARK: Changes

    /// Creates or replaces a definition, and returns when its routes hold on every node.
    package func put(
        _ definition: ConnectorDefinition, pauses: Bool = false,
        if condition: StoredChange.Condition = .always
    )
        throws(SinkError) -> (status: ConnectorStatus, isNew: Bool)
    {
        try channel.require(.isolation, for: "sinks and sources")
        if case .http(let http)? = definition.sink?.destination, http.namesSyntax {
            try channel.require(.definitions, for: "sinks with http.syntax")
        }
        let new = definition.record(number: SecureRandom.uint64() >> 16)
        if let problem = new.problem { throw SinkError(.definitionInvalid, problem) }
        if let sink = definition.sink, sink.source != nil {
            _ = try StreamFeeder.cursor(for: sink, in: channel.currentConfiguration(), channel)
        }
        var isNew = false
        let stored = try update(new.name, if: condition) { old, all throws(SinkError) in
            isNew = old == nil
            let most = channel.configuration.connectorsMax
            if isNew, all.count(of: .connector) >= most {
                throw SinkError(
                    .quotaExceeded,
                    "there are \(most) sinks and sources; delete some, or raise sinks.countMax")
            }
            var record = try definition.replacing(
                old, by: new, among: all.connectors.map(\.record),
                partitionsMax: max(SinkLimits.partitionsMax, most))
            if pauses { record.isPaused = true }
            return record
        }
        return (try waitUntilInForce(stored), isNew)
    }

    /// Returns when no owner starts another batch, or all may do so again.
    package func setPaused(_ isPaused: Bool, _ name: String) throws(SinkError) -> ConnectorStatus {
        let stored = try update(name, if: .always) { old, _ throws(SinkError) in
            guard var record = old, !record.isDeleted else { throw notFound(name) }
            record.isPaused = isPaused
            return record
        }
        return try waitUntilInForce(stored)
    }

    /// If this fails after it has stored the tombstone, the supervisors finish the deletion.
    package func delete(
        _ name: String, purges: Bool, if condition: StoredChange.Condition = .always
    )
        throws(SinkError)
    {
        let (record, revision) = try update(name, if: condition) { old, _ throws(SinkError) in
            guard var record = old else { throw notFound(name) }
            if !purges, !record.isDeleted { try requireEmpty(record) }
            record.isDeleted = true
            return record
        }
        try SinkQueue.remove(record.queues + [record.deadLetterQueue], channel)
        if try channel.change([.delete(record.key, if: .revision(revision))]) == nil {
            // A supervisor was faster. The caller must see that too.
            _ = try channel.currentConfiguration()
        }
    }

    private func requireEmpty(_ record: StoredConnector) throws(SinkError) {
        let queues = QueueState.read([record.deadLetterQueue] + record.queues, channel) { _ in false
        }
        guard queues.allSatisfy({ $0.summary != nil }) else { throw SinkError(.refused(.unknown)) }
        let backlog = queues.dropFirst().reduce(0) { $0 + $1.messages }
        guard backlog + queues[0].messages > 0 else { return }
        throw SinkError(
            .notEmpty,
            "\(record.subject) has \(backlog) queued messages and \(queues[0].messages) dead "
                + "letters; use purge=true or --purge to discard them")
    }

    private func notFound(_ name: String) -> SinkError {
        SinkError(.notFound, "\(role) '\(name)' not found")
    }

    private func update(
        _ name: String, if condition: StoredChange.Condition,
        _ change: (StoredConnector?, StoredConfiguration) throws(SinkError) -> StoredConnector
    ) throws(SinkError) -> (record: StoredConnector, revision: UInt64) {
        let (_, new, revision) = try channel.update(
            .connector(role, name), "\(role) '\(name)'", if: condition, until: deadline, change)
        return (new, revision)
    }

    private func waitUntilInForce(_ stored: (record: StoredConnector, revision: UInt64))
        throws(SinkError) -> ConnectorStatus
    {
        var pause = Duration.milliseconds(5)
        repeat {
            ThreadPause.wait(for: pause)
            pause = min(pause * 2, SinkLimits.waitSlice)
            if let status = try? ConnectorStatus.read([stored], channel)[0], status.isInForce {
                return status
            }
        } while EventLoop.clock < deadline && !channel.isClosed
        throw SinkError(
            .unknown,
            "the change of \(stored.record.subject) is stored, but not yet in force on every "
                + "partition; see `apus ctl cluster status`, and repeat the request to wait for it")
    }
}
