import Base
import JSONCoding
import MQTT
import NodeAPI
import Policy
import Queues
import SinkRuntime
import Sinks

/// Endpoints for the streams of a tenant.
enum StreamEndpoint {
    private struct Purge: Decodable {
        let before: JSONValue?
        let filter, cursor: String?
    }

    /// A stream shows this many readers, with the largest lag first.
    private static let readersMax = 100
    private static let one = "/api/v1/streams/{name}"
    static let routes = [
        Route("GET", "/api/v1/streams", role: .viewer, scope: .tenant, list),
        Route("GET", one, role: .viewer, scope: .tenant, show),
        Route("PUT", one, role: .admin, scope: .tenant, put),
        Route("DELETE", one, role: .admin, scope: .tenant, delete),
        Route("GET", one + "/messages", role: .viewer, scope: .tenant, messages),
        Route("GET", one + "/series", role: .viewer, scope: .tenant, series),
        Route("POST", one + "/purge", role: .operator, scope: .tenant, purge),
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

    private static func list(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        try request.allowQuery("tenant", "topic")
        let scope: StoredConfiguration.Scope =
            try request.tenantOrCluster().map { .only($0) } ?? .all
        let topic = request.query("topic").map { Array($0.utf8) }
        let stored = try request.storedConfiguration().streams(in: scope).filter {
            topic.map($0.record.keeps) ?? true
        }
        let statuses = stored.isEmpty ? [] : try await run(request) { $0.status(of: stored) }
        return .json(["items": .list(statuses.map(json))] as JSONValue)
    }

    private static func show(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        try request.allowQuery("tenant")
        let stored = try find(request)
        let (status, readers) = try await run(request) {
            (
                $0.status(of: [stored])[0],
                $0.readers(in: stored.record.tenant, of: stored.record.name)
            )
        }
        let shown = readers.items.prefix(readersMax).map { json(reader: $0) }
        let body = json(status).adding([
            "readers": .list(shown), "readerCount": .integer(readers.items.count),
            "readersComplete": .flag(readers.isComplete),
        ])
        return .versioned(body, stored.revision)
    }

    private static func put(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        try request.allowQuery("tenant")
        try request.requireJSON()
        let tenant = try request.tenant()
        let condition = try request.condition()
        let existing = request.configurationStore.snapshot.stream(
            request.parameters[0], in: tenant)?.record
        let record: StoredStream
        do {
            record = try StoredStream(
                request.parameters[0], in: tenant, number: SecureRandom.uint64() >> 16,
                json: request.body, partitions: existing?.partitions)
        } catch {
            throw Problem(QueueError(.definitionInvalid, error.description))
        }
        let isLimited = request.caller.tenant != nil && otherTenantHasKey(than: tenant, request)
        let (status, isNew) = try await run(request) {
            let result = try $0.put(record, if: condition, isTenantsRequest: isLimited)
            try SinkAdministration(role: .sink, channel: $0.channel)
                .awaitInterimFilters(for: record)
            return result
        }
        let warning = await diskWarning(for: record, request.client)
        let body = json(status).adding(["warnings": warning.map { .list([.text($0)]) }])
        return .versioned(body, status.revision, status: isNew ? .created : .ok)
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

    private static func delete(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        try request.allowQuery("tenant")
        let record = try find(request).record
        let condition = try request.condition()
        try await run(request) {
            try SinkAdministration(role: .sink, channel: $0.channel)
                .requireNoHandoverBacklog(in: record)
            try $0.keepPrefixes(of: record.tenant)
            try $0.delete(record, if: condition)
        }
        return .nothing
    }

    private static func purge(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        try request.allowQuery("tenant")
        let stored = try find(request)
        let body = try request.decode(Purge.self)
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
        let result = json(status).adding([
            "purged": filter == nil ? nil : .number(outcome.erased),
            "cursor": outcome.next.map { .text($0.description) },
        ])
        return .versioned(result, stored.revision)
    }

    static let momentForms =
        "an age such as 15m, a date such as 2026-12-27T09:30:00Z, or milliseconds since 1970"

    private static func json(reader: StreamReaderStatus) -> JSONValue {
        .fields([
            "kind": .text(reader.kind.rawValue), "name": .text(reader.name),
            "filter": .text(reader.filter), "connected": .flag(reader.isConnected),
            "backlog": reader.backlog.map { .number($0) }, "lag": reader.lag.map { .number($0) },
            "oldestAt": reader.oldestAt.map { .number($0.milliseconds) },
            "gap": .flag(reader.hasGap),
        ])
    }

    static func definition(of record: StoredStream) -> JSONValue {
        [
            "topics": .list(record.topics.map(JSONValue.text)), "key": .text(record.keyText),
            "partitions": .integer(record.partitions),
            "keep": [
                "age": .text(Units.text(duration: record.age)),
                "bytes": .text(Units.text(bytes: record.bytes)),
            ],
        ]
    }

    private static func json(_ status: StreamStatus) -> JSONValue {
        let record = status.record
        let partitions = status.partitions.map {
            JSONValue.fields([
                "partition": .integer($0.number), "firstOffset": .number($0.first),
                "nextOffset": .number($0.end),
                "messages": .number($0.messages), "bytes": .number($0.bytes),
                "oldestAt": $0.oldestAt.map { .number($0) },
            ])
        }
        return .fields([
            "name": .text(record.name), "tenant": .text(record.tenant.text),
            "revision": .number(status.revision),
            "state": .text(status.state.rawValue), "definition": definition(of: record),
            "messages": .number(status.messages),
            "bytes": .number(status.bytes), "oldestAt": status.oldestAt.map { .number($0) },
            "partitions": .list(partitions),
        ])
    }
}
