import Base
import Inbox
import NodeAPI
import NodeServices
import Policy
import Queues
import Sinks

/// What an operator does with sinks and sources, on any node. The HTTP API and `ApusKit` use it.
///
/// Each value serves one request, on a thread of its own. The caller bounds their number.
package struct SinkAdministration {
    let role: StoredConnector.Role
    package let channel: NodeChannel
    let deadline: Instant

    package init(role: StoredConnector.Role, channel: NodeChannel) {
        self.role = role
        self.channel = channel
        deadline = channel.now + ManagementLimits.operationTime
    }

    package static func run<Value: Sendable>(
        _ role: StoredConnector.Role, on gateway: AdminGateway,
        _ body: @escaping @Sendable (SinkAdministration) throws -> Value
    ) async throws(QueueError) -> Value {
        try await NodeChannel.run(on: gateway) {
            try body(SinkAdministration(role: role, channel: $0))
        }
    }

    package func record(_ name: String) throws(QueueError) -> StoredConnector {
        guard let stored = channel.configuration.snapshot.connector(role, name) else {
            throw notFound(name)
        }
        return stored.record
    }

    /// With `tenant`, a sink for all tenants shows only that tenant's messages and dead letters.
    package func status(of stored: [Versioned<StoredConnector>], tenant: TenantName? = nil)
        throws(QueueError) -> [ConnectorStatus]
    {
        try ConnectorStatus.read(stored.map { ($0.record, $0.revision) }, channel, tenant: tenant)
    }

    // MARK: Changes

    /// Creates or replaces a definition, and returns when its routes hold on every node. The
    /// warnings are those of `ConnectorLoss`.
    package func put(
        _ definition: ConnectorDefinition, pauses: Bool = false, acceptsLoss: Bool = false,
        if condition: StoredChange.Condition = .always
    )
        throws(QueueError) -> (status: ConnectorStatus, isNew: Bool, warnings: [String])
    {
        let new = definition.record(number: channel.runtime.randomNumber() >> 16)
        if let problem = new.problem { throw QueueError(.definitionInvalid, problem) }
        try requireVersion(for: definition)
        if let sink = definition.sink, sink.source != nil {
            _ = try StreamFeeder.cursor(for: sink, in: channel.currentConfiguration(), channel)
        }
        var isNew = false
        var found: ConnectorLoss?
        func loss(_: StoredConnector, _: StoredConnector) -> String? { found?.cause }
        let stored = try update(new.name, if: condition, loss: loss) {
            old, all throws(QueueError) in
            isNew = old == nil
            if isNew {
                try Self.requireRoom(for: new, in: all, most: channel.configuration.connectorsMax)
            }
            if let old { try requireNoHandoverBacklog(of: old, changingTo: definition, in: all) }
            var record = try definition.completed(replacing: old).record(
                replacing: old, number: new.number)
            // A sink that is stored again gets today's syntax.
            record.overridesOrigin = definition.sink != nil && all.comesFromRelease6
            if definition.sink != nil || old?.handover != nil {
                record.handover = definition.handover(replacing: old, in: all)
            }
            if pauses { record.isPaused = true }
            found = nil
            guard let old, !old.isDeleted, old.definition != record.definition else {
                return record
            }
            if !acceptsLoss { found = try ConnectorLoss(from: old, to: definition, channel) }
            if found?.cause == nil {
                record.earlier = try selections(of: old, changingTo: definition, acceptsLoss)
            }
            return record
        }
        try TenantQueues(of: stored.record, channel)
            .awaitRoutes(revision: stored.revision, until: deadline)
        return (try waitUntilInForce(awaitHandover(of: stored)), isNew, found?.warnings ?? [])
    }

    /// A node of the previous release could not read these definitions.
    private func requireVersion(for definition: ConnectorDefinition) throws(QueueError) {
        let hasAllTenants = definition.sink.map { $0.tenant == nil } == true
        guard hasAllTenants || definition.usesTenantField,
            try !channel.call({ $0.status($1) }).activeVersion.hasSinksForAllTenants
        else { return }
        let feature = hasAllTenants ? #"tenant: "*""# : "the field 'tenant' of a message"
        throw QueueError(
            .conflict,
            "\(feature) needs cluster version 10; upgrade all nodes, and run "
                + "`apus ctl cluster finalize`")
    }

    /// Accepting a loss never discards what can be kept, because one flag covers a whole import.
    private func selections(
        of old: StoredConnector, changingTo new: ConnectorDefinition, _ acceptsLoss: Bool
    ) throws(QueueError) -> EarlierSelections {
        do {
            return try SelectionKeeper(from: old, to: new, channel)?.selections() ?? old.earlier
        } catch {
            guard acceptsLoss else { throw .lossUnknown(old.subject) }
            return old.earlier
        }
    }

    /// Waits until the new source gets all messages, and then briefly for the rest of the old one.
    /// Returns the revision that the handover has reached.
    private func awaitHandover(of stored: (record: StoredConnector, revision: UInt64))
        throws(QueueError) -> (record: StoredConnector, revision: UInt64)
    {
        var own = stored
        var handover = stored.record.handover
        var end = deadline
        // It stays true when a handover that has waited begins with its first phase.
        var hasSwitched = false
        while handover != nil, channel.now < end, !channel.isClosed {
            if handover?.hasSwitched == true {
                hasSwitched = true
                end = min(end, channel.now + SinkLimits.handoverTime)
            }
            channel.runtime.wait(for: ManagementLimits.waitSlice)
            guard let current = channel.configuration.snapshot.connector(role, own.record.name),
                !current.record.isDeleted
            else { break }
            handover = current.record.handover
            if current.record.definition == own.record.definition {
                own = (current.record, current.revision)
            }
        }
        guard hasSwitched || handover?.hasSwitched != false else {
            throw .notInForce(own.record.subject)
        }
        return own
    }

    /// The checks of `from` that need no partition. `isNew` says that the stream is still empty.
    package static func checkSource(
        of sink: SinkDefinition, in all: StoredConfiguration, isNew: Bool, now: WallTime
    ) throws(QueueError) {
        let stream = try StreamFeeder.stream(of: sink, in: all)
        let ends = [UInt64](repeating: 1, count: stream.partitions)
        guard let start = StreamStart(sink.source?.start ?? "", in: stream, now: now),
            !isNew || StreamBounds(stream.layout, at: start, ends: ends).cursor != nil
        else { throw StreamFeeder.startInvalid }
    }

    /// `most` is `sinks.countMax`.
    package static func requireRoom(
        for new: StoredConnector, in all: StoredConfiguration, most: Int
    )
        throws(QueueError)
    {
        guard all.count(of: .connector) < most else {
            throw QueueError(
                .quotaExceeded,
                "there are \(most) sinks and sources; delete some, or raise sinks.countMax")
        }
        let partitionsMax = max(ManagementLimits.partitionsMax, most)
        guard all.connectors.reduce(new.partitions, { $0 + $1.record.partitions }) <= partitionsMax
        else {
            throw QueueError(
                .quotaExceeded,
                "all sinks together would have more than \(partitionsMax) partitions; "
                    + "use fewer, or delete a sink")
        }
    }

    /// Returns when no owner starts another batch, or all may do so again.
    package func setPaused(_ isPaused: Bool, _ name: String) throws(QueueError) -> ConnectorStatus {
        let stored = try update(name, if: .always) { old, _ throws(QueueError) in
            guard var record = old, !record.isDeleted else { throw notFound(name) }
            record.isPaused = isPaused
            if !isPaused { record.isPausedByRestore = false }
            return record
        }
        return try waitUntilInForce(stored)
    }

    package func delete(
        _ name: String, purges: Bool, if condition: StoredChange.Condition = .always
    )
        throws(QueueError)
    {
        var deleted: StoredConnector?
        try channel.delete(
            .connector(role, name), "\(role) '\(name)'", if: condition, until: deadline
        ) {
            (record: StoredConnector) throws(QueueError) in
            if !purges { try requireEmpty(record) }
            deleted = record
        }
        if let deleted { TenantQueues(of: deleted, channel).removeAll(until: deadline) }
    }

    private func requireEmpty(_ record: StoredConnector) throws(QueueError) {
        // Unread messages are not measured, because they stay in their stream.
        let names = record.queues + [record.deadLetterQueue]
        let own = QueueState.read(names, channel, measured: []) { _ in false }
        let queues = QueueState.addTenants(of: record, to: own, channel) { _ in false }
        guard queues.allSatisfy({ $0.isBacklogKnown }) else { throw QueueError(.refused(.unknown)) }
        let backlog = queues.dropLast().reduce(0) { $0 + $1.messages }
        let letters = queues[record.partitions].messages
        guard backlog + letters > 0 else { return }
        throw QueueError(
            .notEmpty,
            "\(record.subject) has \(backlog) queued messages and \(letters) dead letters; "
                + "use purge=true or --purge to discard them")
    }

    private func notFound(_ name: String) -> QueueError {
        QueueError(.notFound, "\(role) '\(name)' not found")
    }

    private func update(
        _ name: String, if condition: StoredChange.Condition,
        loss: (StoredConnector, StoredConnector) throws(QueueError) -> String? = { _, _ in nil },
        _ change: (StoredConnector?, StoredConfiguration) throws(QueueError) -> StoredConnector
    ) throws(QueueError) -> (record: StoredConnector, revision: UInt64) {
        let (_, new, revision) = try channel.update(
            .connector(role, name), "\(role) '\(name)'", if: condition, until: deadline, loss: loss,
            change)
        return (new, revision)
    }

    /// Each owner reports a revision when it has reconciled its queue and told its thread.
    private func waitUntilInForce(_ stored: (record: StoredConnector, revision: UInt64))
        throws(QueueError) -> ConnectorStatus
    {
        var pause = Duration.milliseconds(5)
        repeat {
            channel.runtime.wait(for: pause)
            pause = min(pause * 2, ManagementLimits.waitSlice)
            if let status = try? ConnectorStatus.read([stored], channel)[0], status.isInForce {
                return status
            }
        } while channel.now < deadline && !channel.isClosed
        throw .notInForce(stored.record.subject)
    }
}
