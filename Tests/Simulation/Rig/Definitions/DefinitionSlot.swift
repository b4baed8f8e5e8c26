import Base
import Inbox
import NodeAPI
import Policy
import Queues

/// One name that a `DefinitionRun` defines again and again. Each revision has other filters or
/// limits, and all match `topic`. A *number* identifies the revisions from one creation on.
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
        let partitions = 1 + number % 3
        switch kind {
        case .sink:
            let limits = #""partitions": \#(partitions), "queueBytes": \#((8 + variant) << 20)"#
            let json = #"{"topics": \#(filters), \#(limits), "custom": {"name": "c"}}"#
            return StoredConnector(
                .sink, name: name, tenant: .standard, number: UInt64(number),
                partitions: partitions,
                definition: Array(json.utf8))
        case .stream:
            var stream = StoredStream(name, in: .standard, number: UInt64(number), topics: filters)
            stream.partitions = partitions
            return stream
        case .group:
            var group = StoredGroup(name, in: .standard, filter: name + "/#")
            group.keepsWithoutMembers = true
            group.strategy = [.balanced, .topic, .single][variant % 3]
            group.queueBytes = Self.groupBytes + number
            return group
        }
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
