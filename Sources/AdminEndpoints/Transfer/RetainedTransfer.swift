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
        Route("POST /api/v1/import/retained?tenant&keepExisting", .operator, .tenant, importAll),
    ]

    /// A page is the response of one range, which bounds its bytes.
    private static func export(_ request: AdminRequest) async throws(Problem) -> Output<
        Page<RetainedMessageBody>
    > {
        let list = try RetainedEndpoint.selection(request)
        let client = request.client
        let (page, cursor) = try await client.call { $0.retainedPreviews(list, $1) }
        let found = try await client.map(page) { item throws(Problem) in
            try await find(item.topic, list.tenant, client)
        }
        var items: [RetainedMessageBody] = []
        for case (let message, let expiresAt)? in found {
            var item = RetainedMessageBody(message, expiresAt: expiresAt)
            let controls = message.payload.count(where: { $0 < 0x20 })
            if controls > message.payload.count / bytesPerControlMin {
                item.payload = nil
                item.payloadBase64 = message.payload.base64
            }
            items.append(item)
        }
        return .json(Page(items, cursor: PageCursor(next: cursor)?.text))
    }

    private static func find(_ topic: [UInt8], _ tenant: TenantName, _ client: AdminClient)
        async throws(Problem) -> AdminRetained?
    {
        let result = await client.result { $0.retained(tenant, topic: topic, $1) }
        if result.failure == .notFound { return nil }
        return try result.mapError { Problem($0) }.get()
    }

    private static func importAll(_ request: AdminRequest, _ input: Input<RetainedImportBody>)
        async throws(Problem) -> Output<ImportOutcomeBody>
    {
        let tenant = try request.tenant()
        let client = request.client
        let keepsExisting = try request.flag("keepExisting") == true
        let items = try input.decode().retained
        try Problem.checkImportSize("retained", items.count)
        var publishes: [AdminPublish] = []
        var topics: Set<[UInt8]> = []
        for (index, item) in items.enumerated() {
            do throws(Problem) {
                guard item.tenant == nil else { throw .member("tenant", "in the query") }
                var message = try AdminPublish(item, request).message
                guard !message.payload.isEmpty else { throw .missing("payload") }
                guard topics.insert(message.topic).inserted else {
                    throw .member("topic", "unique")
                }
                message.retain = true
                message.publisher = RetainOnlyPublisher.clientID
                var publish = AdminPublish(tenant: tenant, message: message)
                // Any other key could claim that a message is from a user of its choice.
                publish.keepsStamps = request.caller.role == .admin && request.caller.tenant == nil
                publishes.append(publish)
            } catch {
                throw error.about("retained", index)
            }
        }
        request.audit.note(tenant)
        request.audit.describe("\(items.count) retained messages")
        return ImportOutcome.response(
            try await client.map(publishes) { publish throws(Problem) in
                try await store(publish, keepsExisting: keepsExisting, client)
            })
    }

    /// Stores a message without delivering it, and reads it back.
    private static func store(_ publish: AdminPublish, keepsExisting: Bool, _ client: AdminClient)
        async throws(Problem) -> ImportOutcome
    {
        let new = publish.message
        let subject = "topic '\(publish.message.topic.text)'"
        do throws(Problem) {
            let old = try await find(new.topic, publish.tenant, client)?.message
            if let old {
                if keepsExisting { return .skipped }
                if (old.payload, old.qos, old.properties, old.expirySeconds)
                    == (new.payload, new.qos, new.properties, nil), new.expirySeconds == nil
                {
                    return .unchanged
                }
            }
            _ = try await PublishEndpoint.send(publish, client)
            let stored = try await find(new.topic, publish.tenant, client)?.message
            guard stored?.payload == new.payload, stored?.qos == new.qos else {
                return .failed(
                    "\(subject): the message was gone or different when it was read back")
            }
            return old == nil ? .created : .replaced
        } catch {
            return try ImportOutcome(error, of: subject)
        }
    }
}
