import JSONCoding
import NodeAPI
import Policy
import Queues
import Sinks

/// Endpoints for the declarations of shared groups. `QueueEndpoint` lists all groups.
enum GroupEndpoint {
    private static let one = "/api/v1/groups/{group}"
    static let routes = [
        Route("GET", one, role: .viewer, scope: .tenant, show),
        Route("PUT", one, role: .admin, scope: .tenant, put),
        Route("DELETE", one, role: .admin, scope: .tenant, delete),
    ]

    private static func find(_ request: AdminRequest) throws(Problem) -> Versioned<StoredGroup> {
        let name = request.parameters[0]
        let tenant = try request.tenant()
        guard let found = try request.storedConfiguration().group(name, in: tenant) else {
            throw .notFound("declared group '\(name)' of tenant '\(tenant)'")
        }
        return found
    }

    private static func show(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        try request.allowQuery("tenant")
        let stored = try find(request)
        return .versioned(json(stored.record, stored.revision), stored.revision)
    }

    private static func put(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        try request.allowQuery("tenant")
        try request.requireJSON()
        let tenant = try request.tenant()
        let record: StoredGroup
        do { record = try StoredGroup(request.parameters[0], in: tenant, json: request.body) } catch
        {
            throw Problem(QueueError(.definitionInvalid, error.description))
        }
        let (revision, isNew) = try await store(record, request)
        return .versioned(json(record, revision), revision, status: isNew ? .created : .ok)
    }

    private static func delete(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        try request.allowQuery("tenant")
        var record = try find(request).record
        record.isDeleted = true
        _ = try await store(record, request)
        return .nothing
    }

    private static func store(_ record: StoredGroup, _ request: AdminRequest) async throws(Problem)
        -> (UInt64, isNew: Bool)
    {
        let condition = try request.condition()
        do {
            return try await GroupAdministration.put(
                record, if: condition, on: request.client.adminGateway)
        } catch {
            throw Problem(error)
        }
    }

    private static func json(_ record: StoredGroup, _ revision: UInt64) -> JSONValue {
        [
            "name": .text(record.name), "tenant": .text(record.tenant.text),
            "revision": .number(revision),
            "subscription": .text(record.subscription),
            "definition": .fields([
                "filter": .text(record.filter), "strategy": .text(record.strategy.description),
                "keepWithoutMembers": .flag(record.keepsWithoutMembers),
                "maxAge": record.age == .zero ? nil : .text(Units.text(duration: record.age)),
                "queueBytes": record.queueBytes == 0
                    ? nil : .text(Units.text(bytes: record.queueBytes)),
            ]),
        ]
    }
}
