import Inbox
import MQTT
import NodeAPI
import Policy
import Sinks

/// The definition of a sink or a source, and what follows from it for the queues.
///
/// A source has one queue without filters. It stays empty, and only decides who owns the source.
package enum ConnectorDefinition: Sendable {
    case sink(SinkDefinition)
    case source(SourceDefinition)

    package init(_ role: StoredConnector.Role, name: String, json: [UInt8]) throws(QueueError) {
        do throws(DefinitionError) {
            switch role {
            case .sink: self = .sink(try SinkDefinition(name: name, json: json))
            case .source: self = .source(try SourceDefinition(name: name, json: json))
            }
        } catch {
            throw QueueError(.definitionInvalid, error.description)
        }
    }

    package init(_ record: StoredConnector) throws(QueueError) {
        try self.init(record.role, name: record.name, json: record.definition)
    }

    /// What the partitions run. It differs from the stored definition while a change of `from`
    /// waits for an earlier one.
    package init(running record: StoredConnector) throws(QueueError) {
        try self.init(record)
        guard var sink, let handover = record.handover else { return }
        sink.keepSource(of: handover)
        self = .sink(sink)
    }

    /// With true, the syntax of an HTTP body is inferred as in 0.6.0.
    package func following(release6: Bool) -> ConnectorDefinition {
        guard release6, var sink else { return self }
        sink.followRelease6()
        return .sink(sink)
    }

    package var sink: SinkDefinition? { if case .sink(let sink) = self { sink } else { nil } }
    package var source: SourceDefinition? {
        if case .source(let source) = self { source } else { nil }
    }

    /// The protocol, the other system without secrets, and the topics that are read.
    package var outline: (kind: String, summary: String, topics: [String]) {
        switch self {
        case .sink(let sink): (sink.destination.kind, sink.destination.summary, sink.topics)
        case .source(let source): (source.origin.kind, source.origin.summary, source.topics)
        }
    }

    /// Where the connector connects to.
    package var addresses: [RemoteAddress] {
        sink?.destination.addresses ?? source?.origin.addresses ?? []
    }

    package var resendsRetained: Bool {
        if case .mqtt(let bridge)? = sink?.destination { bridge.resendsRetained } else { false }
    }

    /// The tenant into which a sink for all tenants republishes.
    package var targetTenant: TenantName? {
        if case .republish(let shape)? = sink?.destination { shape.tenant } else { nil }
    }

    /// What the operator should know about a valid definition.
    package var warnings: [String] { sink?.warnings ?? [] }

    /// See `SinkDefinition.usesTenantField`.
    package var usesTenantField: Bool { sink?.usesTenantField ?? source?.usesTenantField ?? false }

    /// See `SinkDefinition.completed`. A record that cannot be read counts as absent.
    package func completed(replacing old: StoredConnector?) throws(QueueError)
        -> ConnectorDefinition
    {
        guard let sink else { return self }
        let before = old.flatMap { try? ConnectorDefinition($0).sink }
        do throws(DefinitionError) {
            return .sink(try sink.completed(replacing: before))
        } catch {
            throw QueueError(.definitionInvalid, error.description)
        }
    }

    /// A new record with this definition.
    package func record(number: UInt64) -> StoredConnector {
        switch self {
        case .sink(let sink):
            guard let tenant = sink.tenant else {
                let routes = AllTenantsRoutes(
                    filters: sink.topics.map { Array($0.utf8) }, queueBytes: queueLimits.bytesMax,
                    dropsOldest: sink.whenFull == .dropOldest)
                return StoredConnector(
                    sinkForAllTenants: sink.name, routes, number: number,
                    partitions: sink.partitions, definition: sink.json)
            }
            return StoredConnector(
                .sink, name: sink.name, tenant: tenant, number: number,
                partitions: sink.partitions, definition: sink.json)
        case .source(let source):
            return StoredConnector(
                .source, name: source.name, tenant: source.tenant, number: number, partitions: 1,
                definition: source.json)
        }
    }

    /// The limits of each partition, or of each tenant's queue in a sink for all tenants.
    package var queueLimits: QueueLimits {
        guard let sink else { return QueueLimits(bytes: 0, .refuse) }
        let standard = sink.whenFull == .dropOldest ? ManagementLimits.droppingQueueBytes : 0
        let shares = sink.tenant == nil ? 1 : sink.partitions
        return QueueLimits(bytes: (sink.queueBytes ?? standard) / shares, sink.whenFull)
    }

    package var deadLetterLimits: QueueLimits {
        let limit = sink?.deadLetters ?? source?.deadLetters
        return QueueLimits(
            bytes: limit?.queueBytes ?? ManagementLimits.deadLetterBytes, limit?.whenFull ?? .refuse
        )
    }

    /// Whether a sink for all tenants passes over a tenant whose dead letters have this size.
    package func passesOverTenant(letterBytes: UInt64) -> Bool {
        let limits = deadLetterLimits
        return limits.policy == .backpressure && limits.bytesMax > 0
            && letterBytes >= limits.bytesMax
    }

    package var subscriptions: [StoredSubscription] {
        guard let sink, sink.source == nil, sink.tenant != nil else { return [] }
        return sink.topics.map { StoredSubscription(sinkFilter: $0, sink.whenFull) }
    }

    /// Whether it connects to an MQTT broker. Only two such definitions can conflict.
    package var isMQTT: Bool {
        if case .mqtt? = sink?.destination { return true }
        if case .mqtt? = source?.origin { return true }
        return false
    }

    /// Why this and another definition cannot both exist, or nil if they can.
    package func conflict(with other: ConnectorDefinition) -> DefinitionError? {
        if let one = sink, let two = other.sink {
            return one.loop(through: two) ?? two.loop(through: one)
        }
        guard let sink = sink ?? other.sink, let source = source ?? other.source else { return nil }
        return sink.conflict(with: source)
    }
}

extension QueueLimits {
    /// For an operator's change to the dead letters. The next letter restores their own limits.
    package static var unbounded: QueueLimits { QueueLimits(bytes: 0, .refuse) }

    package init(bytes: Int, _ whenFull: SinkDefinition.WhenFull) {
        self.init(sinkBytes: UInt64(bytes), dropsOldest: whenFull == .dropOldest)
    }
}

extension StoredSubscription {
    /// The QoS tells the publisher's worker whether the full queue holds publishers.
    package init(sinkFilter filter: String, _ whenFull: SinkDefinition.WhenFull) {
        let qos: QoS = whenFull == .refuse ? .atLeastOnce : .atMostOnce
        self.init(filter: Array(filter.utf8), options: qos.rawValue)
    }
}
