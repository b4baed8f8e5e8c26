import APIModel
import Admin
import Base
import MQTT
import NodeAPI
import Policy
import Queues
import SinkRuntime
import Sinks

/// Endpoints for the streams of a tenant.
enum StreamEndpoint {

    /// A stream shows this many readers, with the largest lag first.
    private static let readersMax = 100
    private static let one = "/api/v1/streams/{name}"
    private static let search = "tenant&filter&start&until&cursor"
    static let routes = [
        Route("GET /api/v1/streams?tenant&topic", .viewer, .tenant, list),
        Route("GET \(one)?tenant", .viewer, .tenant, show),
        Route("PUT \(one)?tenant&acceptLoss&checkLoss", .admin, .tenant, put),
        Route("DELETE \(one)?tenant&purge", .admin, .tenant, delete),
        Route("GET \(one)/messages?\(search)&order&limit", .viewer, .tenant, messages),
        Route("GET \(one)/series?\(search)&field&step", .viewer, .tenant, series),
        Route("POST \(one)/purge?tenant", .operator, .tenant, purge),
    ]

    static func find(_ request: AdminRequest) throws(Problem) -> Versioned<StoredStream> {
        let name = request.parameters[0]
        let tenant = try request.tenant()
        guard let found = try request.storedConfiguration().stream(name, in: tenant) else {
            throw .notFound("stream '\(name)' of tenant '\(tenant)'")
        }
        return found
    }

    static func run<Value: Sendable>(
        _ request: AdminRequest, _ body: @escaping @Sendable (StreamAdministration) throws -> Value
    ) async throws(Problem) -> Value {
        do {
            return try await StreamAdministration.run(on: request.client.adminGateway, body)
        } catch {
            throw Problem(error)
        }
    }

    private static func list(_ request: AdminRequest) async throws(Problem) -> Output<
        ItemList<StreamBody>
    > {
        let scope: StoredConfiguration.Scope =
            try request.tenantOrCluster().map { .only($0) } ?? .all
        let topic = request.query("topic").map { Array($0.utf8) }
        let stored = try request.storedConfiguration().streams(in: scope).filter {
            topic.map($0.record.keeps) ?? true
        }
        let statuses = stored.isEmpty ? [] : try await run(request) { $0.status(of: stored) }
        return .json(ItemList(items: statuses.map(StreamBody.init)))
    }

    private static func show(_ request: AdminRequest) async throws(Problem) -> Output<StreamBody> {
        let stored = try find(request)
        let (status, readers) = try await run(request) {
            (
                $0.status(of: [stored])[0],
                $0.readers(in: stored.record.tenant, of: stored.record.name)
            )
        }
        var body = StreamBody(status)
        body.readers = readers.items.prefix(readersMax).map(StreamReaderBody.init)
        body.readerCount = readers.items.count
        body.readersComplete = readers.isComplete
        return .versioned(body, stored.revision)
    }

    private static func put(_ request: AdminRequest, _ input: Input<StreamDefinitionBody>)
        async throws(Problem) -> Output<StreamBody>
    {
        let json = try input.bytes()
        let tenant = try request.tenant()
        let condition = try request.condition(on: .stream(request.parameters[0], in: tenant))
        let existing = request.configurationStore.snapshot.stream(
            request.parameters[0], in: tenant)?.record
        let record: StoredStream
        do {
            record = try StoredStream(
                request.parameters[0], in: tenant, number: SecureRandom.uint64() >> 16,
                json: json, partitions: existing?.partitions)
        } catch {
            throw Problem(QueueError(.definitionInvalid, error.description))
        }
        if try request.flag("checkLoss") == true { return try await checkLoss(record, request) }
        let acceptsLoss = try request.flag("acceptLoss") == true
        let isLimited = request.caller.tenant != nil && otherTenantHasKey(than: tenant, request)
        let (status, isNew) = try await run(request) {
            let result = try $0.put(
                record, if: condition, isTenantsRequest: isLimited, acceptsLoss: acceptsLoss)
            try SinkAdministration(role: .sink, channel: $0.channel)
                .awaitInterimFilters(for: record)
            return result
        }
        var body = StreamBody(status)
        body.warnings = await diskWarning(for: record, request.client).map { [$0] }
        return .versioned(body, status.revision, status: isNew ? .created : .ok)
    }

    /// Responds with the status of the stored stream.
    private static func checkLoss(_ new: StoredStream, _ request: AdminRequest)
        async throws(Problem)
        -> Output<StreamBody>
    {
        let stored = try find(request)
        let (cause, status) = try await run(request) {
            (try $0.loss(from: stored.record, to: new), $0.status(of: [stored])[0])
        }
        if let cause { throw Problem(QueueError(.wouldDiscard, cause)) }
        return .versioned(StreamBody(status), stored.revision)
    }

    /// The default of `limits.streamBytes` admits one default stream on any disk. That stream also
    /// needs room for its log and for rewriting its files.
    private static func diskWarning(for stream: StoredStream, _ client: AdminClient) async
        -> String?
    {
        let firstLoop = WorkerAddress(node: client.adminGateway.node, worker: WorkerIndex(0))
        guard case .snapshot(let node) = await client.ask(.snapshot, .address(firstLoop)),
            (1..<max(3 * UInt64(stream.bytes), 1)).contains(node[.diskTotal])
        else { return nil }
        return "keep.bytes is \(Units.text(bytes: stream.bytes)), more than a third of this node's "
            + "disk; the stream can fill it and stop all stored messages, so lower keep.bytes"
    }

    /// Without a key, a tenant cannot define a stream, so no room is kept for it.
    private static func otherTenantHasKey(than tenant: TenantName, _ request: AdminRequest) -> Bool
    {
        let stored = request.configurationStore.snapshot
        let own = stored.count(of: .apiKey, in: .only(tenant))
        let ofCluster = stored.count(of: .apiKey, in: .only(nil))
        return stored.count(of: .apiKey) > own + ofCluster
            || (request.admin.keyTable.entries ?? []).contains { ($0.tenant ?? tenant) != tenant }
    }

    private static func delete(_ request: AdminRequest) async throws(Problem) -> Output<Never> {
        let record = try find(request).record
        let condition = try request.condition(on: record.key)
        let purges = try request.flag("purge") == true
        try await run(request) {
            let sinks = SinkAdministration(role: .sink, channel: $0.channel)
            try sinks.requireNoHandoverBacklog(in: record)
            if !purges { try sinks.requireNoUnreadMessages(in: record) }
            try $0.keepPrefixes(of: record.tenant)
            try $0.delete(record, if: condition)
        }
        return .nothing
    }

    private static func purge(_ request: AdminRequest, _ input: Input<StreamPurgeBody>)
        async throws(Problem) -> Output<StreamBody>
    {
        let stored = try find(request)
        let body = try input.decode()
        let before = body.before ?? (body.filter == nil ? "" : "now")
        let text = before.text ?? before.integer.map(String.init) ?? ""
        let time = WallTime(moment: text, now: request.wallTime)
        guard time != nil || text == "now" else { throw .member("before", "now, " + momentForms) }
        let filter = body.filter.map { Array($0.utf8) }
        guard filter.map(TopicFilter.isValid) != false else {
            throw .member("filter", "a topic filter")
        }
        guard let start = body.cursor.map(StreamPurge.Place.init) ?? StreamPurge.Place() else {
            throw .member("cursor", "the cursor of the previous response")
        }
        let (outcome, status) = try await run(request) {
            (
                try $0.purge(stored.record, before: time, filter: filter, from: start),
                $0.status(of: [stored])[0]
            )
        }
        var result = StreamBody(status)
        result.purged = filter == nil ? nil : outcome.erased
        result.cursor = outcome.next?.description
        return .versioned(result, stored.revision)
    }

    static let momentForms =
        "an age such as 15m, a date such as 2026-12-27T09:30:00Z, or milliseconds since 1970"

}
