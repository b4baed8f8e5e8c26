import Policy
import Sinks

extension ConnectorDefinition {
    /// The record that stores this definition. `number` is used if there is no `old` one.
    package func record(replacing old: StoredConnector?, number: UInt64) -> StoredConnector {
        var record = record(number: old?.number ?? number)
        record.idOffset = old?.idOffset ?? 0
        record.isPaused = old?.isPaused ?? false
        let before = old.flatMap { try? ConnectorDefinition($0).sink }
        let replayed = before?.replaysRetained == true ? before?.topics ?? [] : []
        record.awaitsRetained =
            sink?.replaysRetained == true
            && (old?.awaitsRetained == true || !outline.topics.allSatisfy(replayed.contains))
        return record
    }
}
