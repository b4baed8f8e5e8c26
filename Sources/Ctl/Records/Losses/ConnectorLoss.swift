import APIModel
import Base
import JSONCoding
import Policy
import Queues
import Sinks

/// Finds out whether a new definition of a sink or source can drop its backlog or dead letters.
struct ConnectorLoss {
    private let old, new: ConnectorDefinition
    private let path: APIPath
    private let client: APIClient
    /// Reports a change that may be harmless.
    private let warn: (String) -> Void

    init(
        from old: StoredConnector, to new: StoredConnector,
        _ client: APIClient, warn: @escaping (String) -> Void
    ) throws {
        self.old = try ConnectorDefinition(old)
        self.new = try ConnectorDefinition(new)
        path = APIPath("\(new.role)s", new.name)
        self.client = client
        self.warn = warn
    }

    func first() throws -> String? {
        if let old = old.sink, let new = new.sink, let cause = try backlogLoss(old, new) {
            return cause
        }
        guard let limit = new.droppingBytes.letters, limit < old.droppingBytes.letters ?? .max
        else { return nil }
        let status = try status()
        let count = status.amount(\.deadLetters)
        guard Self.isFull(count, bytes: status.deadLetterBytes ?? 0, limit)
        else { return nil }
        return "deadLetters.queueBytes with dropOldest drops some of its \(count) dead letters"
    }

    private func backlogLoss(_ was: SinkDefinition, _ sink: SinkDefinition) throws -> String? {
        if let from = was.source?.stream, let to = sink.source?.stream, from != to {
            let count = try status().progress.amount(\.backlog)
            if count > 0 { return "the change of 'from' drops its backlog of \(count) messages" }
        }
        // The API does not show the messages of a backlog, so all of them may match.
        if let field = try changedFilter(was, sink),
            (try? status())?.progress.amount(\.backlog) != 0
        {
            warn("the new '\(field)' also applies to its backlog, and drops what does not match")
        }
        // What a sink has read from a stream is never displaced.
        if was.source == nil, let limit = new.droppingBytes.queue,
            limit < old.droppingBytes.queue ?? .max,
            try status().list(\.partitions).contains(where: {
                Self.isFull(
                    $0.progress.amount(\.backlog), bytes: $0.progress.amount(\.backlogBytes), limit)
            })
        {
            return "queueBytes with dropOldest drops the oldest messages of its backlog"
        }
        guard let age = sink.outageMaxAge,
            was.outageMaxAge.map({ age < $0 }) ?? true
                || was.outageQoS0Only && !sink.outageQoS0Only
        else { return nil }
        let late = try status().list(\.partitions).filter {
            $0.progress.state != "running"
                && Duration.seconds($0.progress.amount(\.oldestAgeSeconds)) >= age
        }
        let loss = "outageMaxAge of \(Units.text(duration: age)) drops the oldest of its backlog"
        if late.contains(where: { $0.progress.state == "retrying" }) { return loss }
        if !late.isEmpty { warn(loss + " if the destination is unreachable") }
        return nil
    }

    /// The field whose change can make the sink pass over messages that it would have sent.
    private func changedFilter(_ was: SinkDefinition, _ sink: SinkDefinition) throws -> String? {
        if was.source != nil, sink.source?.isFiltered == true, !new.takesAllTopics(of: old) {
            return "topics"
        }
        let before: JSONValue = try JSONReader.decode(was.json)
        let after: JSONValue = try JSONReader.decode(sink.json)
        return sink.condition != nil && before["where"] != after["where"] ? "where" : nil
    }

    private func status() throws(CtlError) -> JSONView<ConnectorStatusBody> {
        let status = try client.send(.get, path).view(ConnectorStatusBody.self)
        guard try status.list(\.partitions).allSatisfy({ $0.progress.state != "unknown" }) else {
            throw .queueUnavailable
        }
        return status
    }

    /// Whether one more message of the average size exceeds the limit.
    private static func isFull(_ count: Int, bytes: Int, _ limit: Int) -> Bool {
        count > 0 && bytes + bytes / count > limit
    }
}
