import APIModel
import Admin
import Base
import Inbox
import JSONCoding
import Policy
import Queues
import SinkRuntime
import Sinks

/// Endpoints for sinks, and the same for sources.
///
/// A definition chooses where the nodes connect to and which secret they send, so only an
/// administrator of the whole cluster reads or changes it. A tenant's keys may read the status
/// of its own sinks, but not that of a sink for all tenants.
struct SinkEndpoint {
    static let routes = StoredConnector.Role.allCases.flatMap { SinkEndpoint(role: $0).routes }

    /// How many of the tenants with dead letters a status names.
    private static let tenantsShownMax = 100

    let role: StoredConnector.Role

    private var routes: [Route] {
        let one = "/api/v1/\(role)s/{name}"
        let letters = DeadLetterEndpoint(ownerPath: one, changeScope: .cluster) {
            request throws(Problem) in
            let record = try find(request.parameters[0], request).record
            return .connector(record, tenant: try Self.queueTenant(of: record, request))
        }
        let common =
            [
                Route("GET /api/v1/\(role)s?tenant", .viewer, .tenant, list),
                Route("GET \(one)?tenant", .viewer, .tenant, show),
                Route("PUT \(one)?pause&acceptLoss&checkLoss", .admin, .cluster, put),
                Route("DELETE \(one)?purge", .admin, .cluster, delete),
                Route("POST \(one)/pause", .operator, .cluster, pause),
                Route("POST \(one)/resume", .operator, .cluster, resume),
                Route("GET \(one)/history?tenant&since", .viewer, .tenant, history),
            ] + letters.routes
        guard role == .sink else { return common }
        return common + [
            Route("POST \(one)/skip?partition&tenant", .admin, .cluster, skip),
            Route("POST \(one)/test?tenant", .admin, .cluster, test),
        ]
    }

    /// A key of another tenant does not learn that the record exists.
    func find(_ name: String, _ request: AdminRequest) throws(Problem) -> Versioned<StoredConnector>
    {
        let tenant = try request.tenantOrCluster()
        guard let found = try request.storedConfiguration().connector(role, name),
            found.record.tenant.map({ tenant == nil || tenant == $0 })
                ?? (request.caller.tenant == nil)
        else { throw .notFound("\(role) '\(name)'") }
        if let tenant = found.record.tenant { request.audit.note(tenant) }
        return found
    }

    /// The tenant whose queue a request means in a sink for all tenants. Nil for any other record.
    static func queueTenant(of record: StoredConnector, _ request: AdminRequest) throws(Problem)
        -> TenantName?
    {
        guard record.tenant == nil else { return nil }
        guard request.query("tenant") != nil else {
            throw .badRequest(
                "queryInvalid",
                "'tenant' is required, because \(record.subject) has a queue and dead letters for "
                    + "each tenant; add tenant=NAME or --tenant NAME")
        }
        return try request.tenant()
    }

    func run<Value: Sendable>(
        _ request: AdminRequest, _ body: @escaping @Sendable (SinkAdministration) throws -> Value
    ) async throws(Problem) -> Value {
        do {
            return try await SinkAdministration.run(role, on: request.client.adminGateway, body)
        } catch {
            throw Problem(error)
        }
    }

    func parse(_ json: [UInt8], _ request: AdminRequest) throws(Problem) -> ConnectorDefinition {
        do {
            return try ConnectorDefinition(role, name: request.parameters[0], json: json)
        } catch {
            throw Problem(error)
        }
    }

    private func body(_ status: ConnectorStatus, _ request: AdminRequest) -> ConnectorStatusBody {
        var body = ConnectorStatusBody(
            status, in: request.configurationStore.snapshot, now: request.wallTime)
        if request.caller.tenant == nil, request.caller.role == .admin {
            body.definition = try? JSONReader.decode(status.record.definition)
        }
        return body
    }

    private func list(_ request: AdminRequest) async throws(Problem) -> Output<
        ItemList<ConnectorStatusBody>
    > {
        let tenant = try request.tenantOrCluster()
        let stored = try request.storedConfiguration().connectors.filter {
            $0.record.role == role && (tenant == nil || tenant == $0.record.tenant)
        }
        let statuses = stored.isEmpty ? [] : try await run(request) { try $0.status(of: stored) }
        return .json(ItemList(items: statuses.map { body($0, request) }))
    }

    private func show(_ request: AdminRequest) async throws(Problem) -> Output<ConnectorStatusBody>
    {
        let stored = try find(request.parameters[0], request)
        let status = try await run(request) { try $0.status(of: [stored])[0] }
        var result = body(status, request)
        if stored.record.tenant == nil, status.deadLetters.messages > 0 {
            // The status is still of use while a range does not respond.
            result.deadLetterTenants = try? await run(request) {
                try TenantQueues(of: stored.record, $0.channel).backlogs(ofLetters: true)
                    .sorted { $0.messages > $1.messages }.prefix(Self.tenantsShownMax)
                    .map { String(decoding: $0.tenant, as: UTF8.self) }
            }
        }
        return .versioned(result, status.revision)
    }

    private func history(_ request: AdminRequest) async throws(Problem) -> Output<
        HistoryBody<ConnectorSampleBody>
    > {
        let key = SinkSample.key(
            role: role.rawValue, name: try find(request.parameters[0], request).record.name)
        return try await MonitorEndpoint.history({ .journal(.sinkSamples, from: $0) }, request) {
            $1.reduce(into: SinkSample()) { $0.add($1, key: key) }.body(at: $0)
        }
    }

    private func put(_ request: AdminRequest, _ input: Input<ConnectorDefinitionBody>)
        async throws(Problem) -> Output<ConnectorStatusBody>
    {
        let json = try input.bytes()
        let pauses = try request.flag("pause") == true
        let definition = try parse(json, request)
        let condition = try request.condition(on: .connector(role, request.parameters[0]))
        if try request.flag("checkLoss") == true { return try await checkLoss(definition, request) }
        let acceptsLoss = try request.flag("acceptLoss") == true
        if let tenant = definition.record(number: 0).tenant { request.audit.note(tenant) }
        request.audit.describe("\(definition.outline.kind) \(definition.outline.summary)")
        let (status, isNew, warnings) = try await run(request) {
            try $0.put(definition, pauses: pauses, acceptsLoss: acceptsLoss, if: condition)
        }
        var result = body(status, request)
        if !warnings.isEmpty { result.warnings = (result.warnings ?? []) + warnings }
        return .versioned(result, status.revision, status: isNew ? .created : .ok)
    }

    /// Responds with the status of the stored definition, and the warnings about the change.
    private func checkLoss(_ definition: ConnectorDefinition, _ request: AdminRequest)
        async throws(Problem) -> Output<ConnectorStatusBody>
    {
        let stored = try find(request.parameters[0], request)
        let (loss, status) = try await run(request) {
            (
                try ConnectorLoss(from: stored.record, to: definition, $0.channel),
                try $0.status(of: [stored])[0]
            )
        }
        if let cause = loss.cause { throw Problem(QueueError(.wouldDiscard, cause)) }
        var result = body(status, request)
        result.warnings = loss.warnings.isEmpty ? nil : loss.warnings
        return .versioned(result, status.revision)
    }

    private func delete(_ request: AdminRequest) async throws(Problem) -> Output<Never> {
        let purges = try request.flag("purge") == true
        let condition = try request.condition(on: .connector(role, request.parameters[0]))
        try await run(request) {
            try $0.delete(request.parameters[0], purges: purges, if: condition)
        }
        return .nothing
    }

    private func pause(_ request: AdminRequest) async throws(Problem) -> Output<ConnectorStatusBody>
    {
        try await setPaused(true, request)
    }

    private func resume(_ request: AdminRequest) async throws(Problem) -> Output<
        ConnectorStatusBody
    > {
        try await setPaused(false, request)
    }

    private func setPaused(_ isPaused: Bool, _ request: AdminRequest) async throws(Problem)
        -> Output<ConnectorStatusBody>
    {
        let status = try await run(request) { try $0.setPaused(isPaused, request.parameters[0]) }
        return .versioned(body(status, request), status.revision)
    }
}
