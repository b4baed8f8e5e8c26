import Policy
import Queues
import Sinks

/// One revision of a sink or source, ready to run.
struct ConnectorAssignment: Sendable {
    let record: StoredConnector
    let revision: UInt64
    let definition: ConnectorDefinition
    /// For a source, the sinks whose messages it would bring back.
    let pairedSinks: [LoopGuard]

    init(_ stored: Versioned<StoredConnector>, in configuration: StoredConfiguration)
        throws(QueueError)
    {
        var definition = try ConnectorDefinition(running: stored.record)
            .following(release6: stored.record.followsRelease6(in: configuration))
        if var sink = definition.sink {
            sink.keep(stored.record.earlier)
            definition = .sink(sink)
        }
        var paired: [LoopGuard] = []
        if let source = definition.source {
            for other in configuration.connectors.map(\.record)
            where other.role == .sink && other.tenant == source.tenant {
                guard let sink = try? ConnectorDefinition(other).sink else { continue }
                guard source.returnsMessages(of: sink) else { continue }
                paired.append(LoopGuard(other, allowsReplies: source.publish.keepsPayload))
            }
        }
        (record, revision) = (stored.record, stored.revision)
        (self.definition, pairedSinks) = (definition, paired)
    }

    /// Whether all its work begins with a message that its queue pushes; see `Quietness`.
    var mayBeQuiet: Bool {
        guard let sink = definition.sink, sink.source == nil, !definition.isMQTT else {
            return false
        }
        return record.tenant != nil && record.forwardsMessages && record.handover == nil
            && !record.awaitsRetained
    }
}
