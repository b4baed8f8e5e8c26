import APIModel
import Admin
import Base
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
            Route("GET \(one)?tenant", .viewer, .tenant, show),
            Route("PUT \(one)?tenant&acceptLoss&checkLoss", .admin, .tenant, put),
            Route("DELETE \(one)?tenant&purge", .admin, .tenant, delete),
            Route("POST \(one)/skip?tenant&sequence", .operator, .tenant, skip),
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

    private static func show(_ request: AdminRequest) async throws(Problem) -> Output<
        DeclaredGroupBody
    > {
        let stored = try find(request)
        let status = try? await NodeChannel.run(on: request.client.adminGateway) {
            GroupStatus.read([stored.record.queue], $0)[0]
        }
        let body = DeclaredGroupBody(stored.record, stored.revision, status: status)
        return .versioned(body, stored.revision)
    }

    private static func skip(_ request: AdminRequest) async throws(Problem) -> Output<Never> {
        let record = try find(request).record
        let sequence = try request.number("sequence", 1...Int.max).map { UInt64($0) }
        do {
            try await GroupFailures.skip(sequence, of: record, on: request.client.adminGateway)
        } catch {
            throw Problem(error)
        }
        return .nothing
    }

    private static func put(_ request: AdminRequest, _ input: Input<GroupDefinitionBody>)
        async throws(Problem) -> Output<DeclaredGroupBody>
    {
        let json = try input.bytes()
        let tenant = try request.tenant()
        let record: StoredGroup
        do { record = try StoredGroup(request.parameters[0], in: tenant, json: json) } catch {
            throw Problem(QueueError(.definitionInvalid, error.description))
        }
        if try request.flag("checkLoss") == true { return try await checkLoss(record, request) }
        let (revision, isNew) = try await store(record, request)
        let body = DeclaredGroupBody(record, revision)
        return .versioned(body, revision, status: isNew ? .created : .ok)
    }

    /// Responds with the stored declaration.
    private static func checkLoss(_ new: StoredGroup, _ request: AdminRequest) async throws(Problem)
        -> Output<DeclaredGroupBody>
    {
        let stored = try find(request)
        let cause: String?
        do {
            cause = try await NodeChannel.run(on: request.client.adminGateway) {
                try GroupAdministration.loss(from: stored.record, to: new, $0)
            }
        } catch {
            throw Problem(error)
        }
        if let cause { throw Problem(QueueError(.wouldDiscard, cause)) }
        return .versioned(DeclaredGroupBody(stored.record, stored.revision), stored.revision)
    }

    private static func delete(_ request: AdminRequest) async throws(Problem) -> Output<Never> {
        var record = try find(request).record
        record.isDeleted = true
        _ = try await store(record, request)
        return .nothing
    }

    private static func store(_ record: StoredGroup, _ request: AdminRequest) async throws(Problem)
        -> (UInt64, isNew: Bool)
    {
        let condition = try request.condition(on: record.key)
        let purges = try request.flag("purge") == true
        let acceptsLoss = try request.flag("acceptLoss") == true
        do {
            return try await GroupAdministration.put(
                record, if: condition, purges: purges, acceptsLoss: acceptsLoss,
                on: request.client.adminGateway)
        } catch {
            throw Problem(error)
        }
    }

}
