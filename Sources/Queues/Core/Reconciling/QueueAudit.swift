import Base
import Inbox
import MQTT
import NodeAPI
import Policy

/// Walks through the whole inbox, and compares its managed queues with the definitions.
///
/// A recovery can take each range back by a different amount, and a backup reads them at different
/// times. The audit settles what no `Reconciler` can:
///
/// | It finds | And |
/// |---|---|
/// | a queue without a definition | deletes the queue |
/// | a deleted partition of a defined stream | completes the deletion of the stream |
/// | a missing partition, after a recovery | creates it, with a gap for its readers |
///
/// Invariant: a queue is deleted only if its definition was missing after the queue was seen.
/// Bounded by the number of managed queues.
package struct QueueAudit: Procedure {
    private enum Phase {
        case walking(AuditCommand)
        case confirming(ConfigurationBarrier)
        case correcting([NodeRequest])
    }

    /// Keeps the worker's mailbox free for others.
    private static let correctionsAtOnce = 256

    private let mode: AuditCommand.Mode
    private let wallTime: WallTime
    private var found: [AuditPage.Queue] = []
    private var phase: Phase

    package init(_ mode: AuditCommand.Mode, wallTime: WallTime) {
        self.mode = mode
        self.wallTime = wallTime
        phase = .walking(AuditCommand(mode))
    }

    package mutating func advance(
        _ responses: [AdminResponse], _ configuration: StoredConfiguration
    )
        -> ProcedureStep
    {
        switch phase {
        case .walking(let command):
            guard let response = responses.first else { return .send([.repair(.audit(command))]) }
            guard let page = response.bytes.flatMap(AuditPage.decode), page.next != command else {
                return .pause
            }
            found += page.queues
            phase = page.next.isAtEnd ? .confirming(ConfigurationBarrier()) : .walking(page.next)
            return advance([], configuration)
        case .confirming(var barrier):
            let step = barrier.advance(responses, configuration)
            phase = step == .done ? .correcting(corrections(configuration)) : .confirming(barrier)
            return step == .done ? advance([], configuration) : step
        case .correcting(let requests):
            guard !responses.contains(where: \.isRefusal) else { return .pause }
            let rest = Array(requests.dropFirst(responses.count))
            phase = .correcting(rest)
            return rest.isEmpty ? .done : .send(Array(rest.prefix(Self.correctionsAtOnce)))
        }
    }

    private func corrections(_ configuration: StoredConfiguration) -> [NodeRequest] {
        let defined = Set(configuration.definitions.flatMap(\.record.managedQueues))
        let sinks = configuration.sinksForAllTenants
        let inAnyTenant = Set(sinks.flatMap { [$0.tenantQueueID, $0.tenantLettersID] })
        var isDeleted: [AdminSessionName: Bool] = [:]
        var requests: [NodeRequest] = []
        for queue in found {
            guard let tenant = TenantName(String(decoding: queue.name.tenant, as: UTF8.self)) else {
                continue
            }
            let name = AdminSessionName(tenant: tenant, clientID: queue.name.clientID)
            isDeleted[name] = queue.isDeleted
            if !queue.isDeleted, !defined.contains(name), !inAnyTenant.contains(name.clientID) {
                requests += Self.removal(ofOrphan: name, configuration)
            }
        }
        for stream in configuration.streams() where !stream.record.isDeleted {
            requests += corrections(of: stream, isDeleted)
        }
        return requests
    }

    private static func removal(ofOrphan name: AdminSessionName, _ all: StoredConfiguration)
        -> [NodeRequest]
    {
        switch QueueRole(name.clientID) {
        case .sink, .tenantSink: return [request(.removal(of: name.inboxName), name)]
        case .stream:
            return [
                request(.defineStream(DefineStreamCommand(name.inboxName, generation: .max)), name)
            ]
        case .group:
            guard let tombstone = StoredGroup(owning: name)?.tombstone else { return [] }
            // A withdrawal needs a revision that no later declaration has. An empty configuration
            // has none yet, so the reconciler of a stored tombstone withdraws the group.
            guard all.revision > 0 else { return put(tombstone, if: .absent) }
            return [request(tombstone.command(revision: all.revision), name)]
        case .client, .delayed, .apiPublisher: return []
        }
    }

    private func corrections(
        of stream: Versioned<StoredStream>, _ isDeleted: [AdminSessionName: Bool]
    )
        -> [NodeRequest]
    {
        let partitions = stream.record.managedQueues
        if partitions.contains(where: { isDeleted[$0] == true }) {
            return Self.put(stream.record.tombstone, if: .revision(stream.revision))
        }
        guard mode == .afterRecovery else { return [] }
        return partitions.enumerated().filter { isDeleted[$1] == nil }.flatMap { number, name in
            [
                Self.request(
                    stream.record.command(for: number, nil, revision: stream.revision), name),
                Self.request(.markStreamLoss(name.inboxName, until: wallTime), name),
            ]
        }
    }

    private static func request(_ command: InboxCommand, _ queue: AdminSessionName) -> NodeRequest {
        .connector(ConnectorRequest(queue, .command(command.encoded)))
    }

    private static func put(_ record: some StoredRecord, if condition: StoredChange.Condition)
        -> [NodeRequest]
    {
        (try? StoredChange.put(record, if: condition)).map { [.changeConfiguration([$0])] } ?? []
    }
}
