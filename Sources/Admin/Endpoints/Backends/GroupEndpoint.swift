import Base
import JSONCoding
import NodeAPI
import Policy
import Queues
import SinkRuntime
import Sinks

/// Endpoints for the declarations of shared groups. `QueueEndpoint` lists all groups.
enum GroupEndpoint {
    private static let one = "/api/v1/groups/{group}"
    static let routes =
        [
            Route("GET", one, role: .viewer, scope: .tenant, show),
            Route("PUT", one, role: .admin, scope: .tenant, put),
            Route("DELETE", one, role: .admin, scope: .tenant, delete),
            Route("POST", one + "/skip", role: .operator, scope: .tenant, skip),
        ] + letters.routes

    private static let letters = DeadLetterEndpoint(ownerPath: one, changeScope: .tenant) {
        request throws(Problem) in .group(try find(request).record)
    }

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
        let status = try? await NodeChannel.run(on: request.client.adminGateway) {
            GroupStatus.read([stored.record.queue], $0)[0]
        }
        let body = json(stored.record, stored.revision).adding(["status": status.map(json)])
        return .versioned(body, stored.revision)
    }

    private static func skip(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        try request.allowQuery("tenant", "sequence")
        let record = try find(request).record
        let sequence = try request.number("sequence", 1...Int.max).map { UInt64($0) }
        do {
            try await GroupFailures.skip(sequence, of: record, on: request.client.adminGateway)
        } catch {
            throw Problem(error)
        }
        return .nothing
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
        try request.allowQuery("tenant", "purge")
        var record = try find(request).record
        record.isDeleted = true
        _ = try await store(record, request)
        return .nothing
    }

    private static func store(_ record: StoredGroup, _ request: AdminRequest) async throws(Problem)
        -> (UInt64, isNew: Bool)
    {
        let condition = try request.condition()
        let purges = try request.flag("purge") == true
        do {
            return try await GroupAdministration.put(
                record, if: condition, purges: purges, on: request.client.adminGateway)
        } catch {
            throw Problem(error)
        }
    }

    private static func json(_ record: StoredGroup, _ revision: UInt64) -> JSONValue {
        [
            "name": .text(record.name), "tenant": .text(record.tenant.text),
            "revision": .number(revision),
            "subscription": .text(record.subscription),
            "definition": definition(of: record),
        ]
    }

    static func definition(of record: StoredGroup) -> JSONValue {
        .fields([
            "filter": .text(record.filter), "strategy": .text(record.strategy.description),
            "keepWithoutMembers": .flag(record.keepsWithoutMembers),
            "maxAge": record.age == .zero ? nil : .text(Units.text(duration: record.age)),
            "queueBytes": record.queueBytes == 0
                ? nil : .text(Units.text(bytes: record.queueBytes)),
            "maxDeliveries": .nonZero(UInt64(record.deliveriesMax)),
            "ackTimeout": record.acknowledgementTimeout == .zero
                ? nil : .text(Units.text(duration: record.acknowledgementTimeout)),
        ])
    }

    private static func json(_ status: GroupStatus) -> JSONValue {
        let blocker = status.blocker.map { blocker -> JSONValue in
            .fields([
                "code": .text(blocker.kind.rawValue), "sequence": .number(blocker.sequence),
                "topic": .text(blocker.topic.text), "deliveries": .integer(blocker.deliveries),
                "text": .text(blocker.sentence), "member": blocker.member.map(JSONValue.text),
            ])
        }
        return .fields([
            "queuedMessages": .integer(status.messages),
            "deadLetters": .integer(status.deadLetters), "blockedBy": blocker,
        ])
    }
}
