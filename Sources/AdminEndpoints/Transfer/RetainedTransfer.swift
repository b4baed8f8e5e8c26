import APIModel
import Admin
import Base
import NodeAPI
import Policy

/// Endpoints that export and import whole retained messages.
enum RetainedTransfer {
    /// A payload with denser control characters is exported as Base64, because each of them takes
    /// six bytes in JSON.
    private static let bytesPerControlMin = 4

    static let routes = [
        Route("GET /api/v1/export/retained?tenant&filter&limit&cursor", .viewer, .tenant, export),
        Route(
            "POST /api/v1/import/retained?tenant&keepExisting&copy", .operator, .tenant, importAll),
    ]

    /// A page is the response of one range, which bounds its bytes.
    private static func export(_ request: AdminRequest) async throws(Problem) -> Output<
        Page<RetainedMessageBody>
    > {
        let list = try RetainedEndpoint.selection(request)
        let client = request.client
        let (page, cursor) = try await client.call { $0.retainedPreviews(list, $1) }
        return try await request.respondWithMessages { () async throws(Problem) in
            let found = try await find(page.map(\.topic), list.tenant, client) { _, found in found }
            return (found, found.reduce(0) { $0 + ($1?.message.payload.count ?? 0) })
        } body: { found in
            Page(found.compactMap { $0.map(exported) }, cursor: PageCursor(next: cursor)?.text)
        }
    }

    private static func exported(_ found: AdminRetained) -> RetainedMessageBody {
        let (message, expiresAt) = found
        var item = RetainedMessageBody(message, expiresAt: expiresAt)
        let controls = message.payload.count(where: { $0 < 0x20 })
        if controls > message.payload.count / bytesPerControlMin {
            item.payload = nil
            item.payloadBase64 = message.payload.base64
        }
        return item
    }

    /// Reads the retained message of each topic, and keeps what `use` makes of it and its position.
    private static func find<Value: Sendable>(
        _ topics: [[UInt8]], _ tenant: TenantName, _ client: AdminClient,
        use: @escaping @Sendable (Int, AdminRetained) -> Value
    ) async throws(Problem) -> [Value?] {
        let results = try await client.callEach(Array(topics.indices)) { node, index, respond in
            node.retained(tenant, topic: topics[index]) { respond($0.map { use(index, $0) }) }
        }
        return try results.map { result throws(Problem) in
            result.failure == .notFound ? nil : try result.mapError { Problem($0) }.get()
        }
    }

    private static func importAll(_ request: AdminRequest, _ input: Input<RetainedImportBody>)
        async throws(Problem) -> Output<ImportOutcomeBody>
    {
        let tenant = try request.tenant()
        let client = request.client
        let keepsExisting = try request.flag("keepExisting") == true
        let publisher =
            try request.flag("copy") == true
            ? RetainOnlyPublisher.copyClientID : RetainOnlyPublisher.clientID
        let items = try input.decode().retained
        try Problem.checkImportSize("retained", items.count)
        var publishes: [AdminPublish] = []
        var topics: Set<[UInt8]> = []
        for (index, item) in items.enumerated() {
            do throws(Problem) {
                guard item.tenant == nil else { throw .member("tenant", "in the query") }
                var publish = try AdminPublish(item, in: tenant, request)
                guard !publish.message.payload.isEmpty else { throw .missing("payload") }
                guard topics.insert(publish.message.topic).inserted else {
                    throw .member("topic", "unique")
                }
                publish.message.retain = true
                publish.message.publisher = publisher
                // Any other key could claim that a message is from a user of its choice.
                publish.keepsStamps = request.caller.role == .admin && request.caller.tenant == nil
                publishes.append(publish)
            } catch {
                throw error.about("retained", index)
            }
        }
        request.audit.note(tenant)
        request.audit.describe("\(items.count) retained messages")
        var outcomes: [ImportOutcome] = []
        while outcomes.count < publishes.count {
            let part = Array(publishes[outcomes.count...].prefix(client.window))
            outcomes += try await store(part, in: tenant, keepsExisting: keepsExisting, client)
        }
        return ImportOutcome.response(outcomes)
    }

    /// Stores messages without delivering them. The range's commit is what confirms each.
    private static func store(
        _ publishes: [AdminPublish], in tenant: TenantName, keepsExisting: Bool,
        _ client: AdminClient
    ) async throws(Problem) -> [ImportOutcome] {
        let planned = try await find(publishes.map(\.message.topic), tenant, client) {
            keepsExisting ? .skipped : plan(publishes[$0].message, over: $1.message)
        }
        var outcomes = planned.map { $0 ?? .created }
        let positions = outcomes.indices.filter { [.created, .replaced].contains(outcomes[$0]) }
        let changed = positions.map { publishes[$0] }
        let results = await PublishEndpoint.send(changed[...], client)
        for (index, position) in positions.enumerated() {
            var subject: String { "topic '\(changed[index].message.topic.text)'" }
            switch results[index] {
            case .failure(let problem): outcomes[position] = try ImportOutcome(problem, of: subject)
            case .success(.noMatchingSubscribers): break
            // A client has published on the topic since it was read.
            case .success(.dropped): outcomes[position] = .skipped
            case .success(.delivered):
                outcomes[position] = .failed("\(subject): the message was delayed, not retained")
            }
        }
        return outcomes
    }

    /// What an import does with a topic that has a retained message.
    private static func plan(_ new: AdminMessage, over old: AdminMessage) -> ImportOutcome {
        if (old.payload, old.qos, old.properties) == (new.payload, new.qos, new.properties),
            old.expirySeconds == nil, new.expirySeconds == nil
        {
            return .unchanged
        }
        // The other broker knows nothing of what was published here.
        let isCopy = new.publisher == RetainOnlyPublisher.copyClientID
        return isCopy && old.publisher != new.publisher ? .skipped : .replaced
    }
}
