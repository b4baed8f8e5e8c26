import Base
import Inbox
import NodeAPI
import Policy
import Queues
import SinkRuntime

private let tenant = WorkloadKind.definitions.tenant

/// One name that a `DefinitionWorkload` defines again and again. Each revision has other filters
/// or limits, and all match `topic`. A *number* identifies the revisions from one creation on.
struct DefinitionSlot {
    enum Kind: CaseIterable { case sink, stream, group }

    /// A group has no number, so its limit carries one.
    private static let groupBytes = 1 << 24

    let kind: Kind
    let name: String

    func topic(_ key: Int) -> String { "\(name)/\(key)" }

    func stored(in configuration: StoredConfiguration) -> StoredDefinition? {
        record(number: 0, variant: 0).stored(in: configuration)
    }

    func record(number: Int, variant: Int) -> any ManagedDefinition {
        let filters = [name + (variant % 2 == 0 ? "/#" : "/+"), "other/\(variant)"]
        let partitions = kind == .sink ? 2 : 1 + number % 3
        switch kind {
        case .sink:
            let limits = #""partitions": \#(partitions), "queueBytes": \#((8 + variant) << 20)"#
            let json =
                #"{"tenant": "\#(tenant)", "topics": \#(filters), \#(limits), "#
                + #""custom": {"name": "c"}}"#
            return StoredConnector(
                .sink, name: name, tenant: tenant, number: UInt64(number),
                partitions: partitions,
                definition: Array(json.utf8))
        case .stream:
            var stream = StoredStream(name, in: tenant, number: UInt64(number), topics: filters)
            stream.partitions = partitions
            stream.bytes = partitions << 20
            return stream
        case .group:
            var group = StoredGroup(name, in: tenant, filter: name + "/#")
            group.keepsWithoutMembers = true
            group.strategy = [.balanced, .topic, .single][variant % 3]
            group.queueBytes = Self.groupBytes + number
            return group
        }
    }

    /// Stores a variant as the API does, or without one deletes the definition. A sink is paused,
    /// so that it keeps its messages.
    func change(to variant: Int?, newNumber: Int, _ channel: NodeChannel) throws -> (
        any ManagedDefinition
    )? {
        let old = stored(in: channel.configuration.snapshot)
        let condition: StoredChange.Condition = old.map { .revision($0.revision) } ?? .absent
        switch record(
            number: old.map { Self.number(of: $0.record) } ?? newNumber, variant: variant ?? 0)
        {
        case let sink as StoredConnector:
            let sinks = SinkAdministration(role: .sink, channel: channel)
            if variant != nil {
                return try sinks.put(ConnectorDefinition(sink), pauses: true, if: condition).status
                    .record
            }
            try sinks.delete(name, purges: true)
        case let stream as StoredStream:
            let streams = StreamAdministration(channel: channel)
            if variant != nil { return try streams.put(stream, if: condition).status.record }
            try streams.delete(stream, if: .always)
        case var group as StoredGroup:
            group.isDeleted = variant == nil
            _ = try GroupAdministration.put(group, if: condition, purges: true, channel)
            if variant != nil { return group }
        default: break
        }
        return nil
    }

    static func number(of record: any ManagedDefinition) -> Int {
        if let group = record as? StoredGroup { return group.queueBytes - groupBytes }
        return Int((record as? StoredStream)?.number ?? (record as? StoredConnector)?.number ?? 0)
    }

    /// The queues that must exist. Nothing here makes dead letters.
    static func queues(of record: any ManagedDefinition) -> [AdminSessionName] {
        if let group = record as? StoredGroup { return [group.queue] }
        return (record as? StoredConnector)?.queues ?? record.managedQueues
    }

    var routesPerQueue: Int { kind == .group ? 1 : 2 }

    func lengthQuery(_ queue: AdminSessionName) -> InboxQuery {
        kind == .stream
            ? .streamState(queue.inboxName) : .peek(queue.inboxName, from: 0, limit: .max)
    }

    func length(in result: [UInt8]) -> Int? {
        guard kind == .stream else { return PeekResponse.decode(result)?.messages.count }
        return PartitionState.decode(result).map { Int($0.messages) }
    }
}
