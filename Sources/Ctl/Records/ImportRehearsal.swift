import APIModel
import Policy
import Queues

/// Applies the changes of an import to a `ClusterModel`, in their order. The dry run and the real
/// import both begin with it, so they refuse the same files.
struct ImportRehearsal {
    let before: ClusterModel
    /// Has every change that is not refused.
    private(set) var after: ClusterModel
    /// At most one for each change.
    private(set) var refusals: [String] = []
    private let client: APIClient

    init(_ changes: [ImportPlan.Step], on model: ClusterModel, _ client: APIClient) throws(CtlError)
    {
        before = model
        after = model
        self.client = client
        try addUsersNearQuota(changes)
        var users = changes.filter { $0.record.kind == .users }.compactMap(\.record.stored)
        for step in changes {
            do {
                if step.record.kind == .users, !users.isEmpty {
                    defer { users = [] }
                    try after.checkQuota(for: users)
                }
                try apply(step)
            } catch let error as CtlError {
                guard error.kind == .refused else { throw error }
                refusals.append("\(step.place): \(error.text)")
            } catch {
                let code = (error as? QueueError).map { " (\($0.kind.rawValue))" }
                refusals.append("\(step.place): \(error)\(code ?? "")")
            }
        }
    }

    /// Users that the file does not name matter only for `TotalStoredRecordBytes`. They can be
    /// many, so they are read only for a tenant that the changes can take beyond that quota.
    private mutating func addUsersNearQuota(_ changes: [ImportPlan.Step]) throws(CtlError) {
        let counted = changes.map(\.record).filter { $0.kind == .rules || $0.kind == .users }
        guard !before.hasAllUsers, !counted.isEmpty else { return }
        var changed = before
        for record in changes.compactMap(\.record.stored) { changed.add(existing: record) }
        for tenant in Set(counted.compactMap(\.tenant)) {
            let quota = changed.tenants.settings(for: tenant).totalStoredRecordBytes
            // The sum counts some records twice, so it also bounds each step of the import.
            let room = quota - changed.records.memoryBytes(of: tenant)
            guard quota > 0, try client.storedRecordBytes(of: tenant) ?? .max > room else {
                continue
            }
            var model = after
            try client.forEachUser(of: tenant) {
                if let user = try? ExportedRecord(.users, $0).stored { model.add(existing: user) }
            }
            after = model
        }
    }

    private mutating func apply(_ step: ImportPlan.Step) throws {
        let bytesMax = after.limit(\.bodyBytesMax)
        guard ImportCommand.request(for: step)?.body?.encoded.count ?? 0 <= bytesMax else {
            throw CtlError(.refused, "it exceeds \(bytesMax) bytes; raise admin.bodyBytesMax")
        }
        if step.record.kind == .voters { try checkVoters(step) }
        if step.record.kind == .sinks { try checkPosition(step.record) }
        if let record = step.record.stored { try after.put(record) }
    }

    /// Only the partitions of a stream know whether they have a position.
    private func checkPosition(_ sink: ExportedRecord) throws(CtlError) {
        guard let source = sink.json["definition"]?["from"], let tenant = sink.tenant,
            let name = source["stream"]?.text, before.records.stream(name, in: tenant) != nil,
            let start = source["start"]?.text, start.hasPrefix("after=")
        else { return }
        let path = APIPath("streams", name, "messages")
        try client.send(.get, path.with(["tenant": tenant.text, "start": start, "limit": "1"]))
    }

    private func checkVoters(_ step: ImportPlan.Step) throws(CtlError) {
        guard step.old != nil else {
            throw CtlError(.refused, "the store does not exist; see 'apus ctl cluster replicas'")
        }
        let count = step.record.json["voters"]?.integer ?? 0
        guard count % 2 == 1, count <= after.limit(\.votersMax) else {
            throw CtlError(
                .refused, "\(count) voters are not possible; use a small odd number, such as 3 or 5"
            )
        }
        let available =
            try client.send(.get, "cluster/replicas").view(ReplicaCountsBody.self).availableNodes
            ?? .max
        guard count <= max(available, 1) else {
            throw CtlError(
                .refused,
                "\(count) voters need \(count) nodes that are up and not leaving, but the cluster "
                    + "has \(available); add nodes first (tooFewNodes)")
        }
    }
}
