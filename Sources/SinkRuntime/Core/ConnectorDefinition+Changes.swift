import Policy
import Sinks

extension ConnectorDefinition {
    /// The record that stores this definition. `new` is the one to use if there is no `old` one.
    func replacing(
        _ old: StoredConnector?, by new: StoredConnector, among all: [StoredConnector],
        partitionsMax: Int = SinkLimits.partitionsMax
    )
        throws(SinkError) -> StoredConnector
    {
        var record = old ?? new
        guard !record.isDeleted else {
            throw SinkError(.conflict, "\(record.subject) is being deleted; retry when it is gone")
        }
        guard record.tenant == new.tenant, record.partitions == new.partitions else {
            let field =
                record.tenant == new.tenant
                ? "partitions is \(record.partitions)" : "tenant is \(record.tenant)"
            throw SinkError(
                .definitionInvalid,
                "\(field), and cannot be changed; keep it, or create another \(record.role)")
        }
        let total = all.reduce(new.partitions) { $0 + $1.partitions }
        guard old != nil || total <= partitionsMax else {
            throw SinkError(
                .quotaExceeded,
                "all sinks together would have more than \(partitionsMax) partitions; "
                    + "use fewer, or delete a sink")
        }
        for other in all where other.key != new.key && !other.isDeleted {
            guard let conflict = try? conflict(with: ConnectorDefinition(other)) else { continue }
            throw SinkError(.definitionInvalid, conflict.description)
        }
        let before = old.flatMap { try? ConnectorDefinition($0).sink }
        let replayed = before?.replaysRetained == true ? before?.topics ?? [] : []
        record.awaitsRetained =
            sink?.replaysRetained == true
            && (record.awaitsRetained || !outline.topics.allSatisfy(replayed.contains))
        record.definition = new.definition
        return record
    }
}
