import Base
import MQTT
import NodeAPI
import Policy
import Retain

/// Admin requests for retained messages.
extension AdminHandler {
    func retainedTopics(_ list: AdminList, _ respond: @escaping Responder<AdminPage<[UInt8]>>) {
        readPage(list, hasRecords: false, respond) { response, result, cursors in
            respond(.success((response.items.map { result.array($0.topic) }, cursors.next)))
        }
    }

    func retainedPreviews(
        _ list: AdminList, _ respond: @escaping Responder<AdminPage<RetainedPreview>>
    ) {
        readPage(list, hasRecords: true, respond) { [self] response, result, cursors in
            var previews: [RetainedPreview] = []
            for item in response.items {
                let preview = RetainedPreview(
                    record: result.extracting(item.record.range),
                    expiresAt: services.clock.shown(item.expiry))
                guard let preview else { return respond(.failure(.unavailable)) }
                previews.append(preview)
            }
            respond(.success((previews, cursors.next)))
        }
    }

    func retained(
        _ tenant: TenantName, topic: [UInt8], _ respond: @escaping Responder<AdminRetained>
    ) {
        guard Self.hasWildcard(topic) == false else { return respond(.failure(.topicInvalid)) }
        var list = AdminList(tenant: tenant)
        list.pattern = topic
        list.limit = 1
        readPage(list, hasRecords: true, respond) { [self] response, result, _ in
            guard let item = response.items.first else { return respond(.failure(.notFound)) }
            guard let message = AdminMessage(record: result.extracting(item.record.range)) else {
                return respond(.failure(.unavailable))
            }
            respond(.success((message, services.clock.shown(item.expiry))))
        }
    }

    func clearRetained(_ tenant: TenantName, topic: [UInt8], _ respond: @escaping Responder<Void>) {
        guard Self.hasWildcard(topic) == false else { return respond(.failure(.topicInvalid)) }
        var command = RetainCommandEncoder()
        command.clear(tenant: tenant.bytes, topic: topic)
        let key = RetainKeys.routingKey(tenant: tenant.bytes, topic: topic)
        propose(command.writer.array, to: .retain, at: key, respond) { result in
            let code = RetainResultDecoder.results(result)?.first?.code
            if code == .cleared { return respond(.success(())) }
            respond(.failure(code == .absent ? .notFound : .unavailable))
        }
    }

    /// Queries one page. `next` also gets the cursors of that page and of the following one.
    func readPage<Value>(
        _ list: AdminList, hasRecords: Bool, _ respond: @escaping Responder<Value>,
        then next: @escaping (RetainResponse, RawSpan, (own: [UInt8], next: [UInt8])) -> Void
    ) {
        guard let isWildcard = Self.hasWildcard(list.pattern) else {
            return respond(.failure(.filterInvalid))
        }
        guard var position = list.cursor.withRawSpan({ RetainPosition($0) }) else {
            return respond(.failure(.malformed))
        }
        if !isWildcard {
            position = RetainPosition(
                key: RetainKeys.routingKey(tenant: list.tenant.bytes, topic: list.pattern))
        }
        var writer = ByteWriter(capacity: 64)
        if hasRecords {
            RetainQuery.writeMatch(
                tenant: list.tenant.bytes, filter: list.pattern, cursor: position.cursor,
                messagesMax: UInt32(list.pageSize), into: &writer)
        } else {
            RetainQuery.writeList(
                tenant: list.tenant.bytes, filter: list.pattern, cursor: position.cursor,
                messagesMax: UInt32(list.pageSize), into: &writer)
        }
        query(writer.array, to: .retain, at: position.key, respond) { [position] result in
            guard let response = RetainResponse(result) else {
                return respond(.failure(.unavailable))
            }
            if response.isBusy { return respond(.failure(.busy)) }
            var following = position
            let cursor = response.hasMore ? response.cursor : nil
            let hasMore = isWildcard && following.advance(to: cursor, rangeEnd: response.rangeEnd)
            next(response, result, (position.encoded, hasMore ? following.encoded : []))
        }
    }

    /// Whether the filter has a wildcard, or nil if it is not a valid filter for retained messages.
    private static func hasWildcard(_ filter: [UInt8]) -> Bool? {
        let parsed = filter.withRawSpan {
            try? TopicFilter.parse($0, ByteRange(whole: $0), .protocolLimits)
        }
        guard let parsed, parsed.share == .none else { return nil }
        return parsed.hasWildcard
    }
}
