import Base
import MQTT
import NodeAPI
import Policy
import Retain

/// Admin requests for retained messages.
extension AdminHandler {
    /// Queries one page of topics. `step` makes the step that handles the response.
    func listRetained(
        _ list: AdminList, readsRecords: Bool = false, _ ticket: UInt64,
        then step: (RetainPosition, _ isWildcard: Bool) -> AdminStep
    ) {
        guard let isWildcard = Self.hasWildcard(list.pattern) else {
            return respond(ticket, .refused(.filterInvalid))
        }
        guard var position = list.cursor.withRawSpan({ RetainPosition($0) }) else {
            return respond(ticket, .refused(.malformed))
        }
        if !isWildcard {
            position = RetainPosition(
                key: RetainKeys.routingKey(tenant: list.tenant.bytes, topic: list.pattern))
        }
        var query = ByteWriter(capacity: 64)
        let limit = UInt32(min(list.limit, NodeRequestLimits.pageMax))
        if readsRecords {
            RetainQuery.writeMatch(
                tenant: list.tenant.bytes, filter: list.pattern, cursor: position.cursor,
                messagesMax: limit, into: &query)
        } else {
            RetainQuery.writeList(
                tenant: list.tenant.bytes, filter: list.pattern, cursor: position.cursor,
                messagesMax: limit, into: &query)
        }
        let task = AdminTask(ticket: ticket, step: step(position, isWildcard))
        if !services.sendQuery(.retain, position.key, .admin(task), query.array) {
            respond(ticket, .refused(.busy))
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

    func retainedPage(
        _ asked: RetainPosition, isWildcard: Bool, _ result: RawSpan
    ) -> AdminResponse {
        guard let response = RetainResponse(result) else { return .refused(.unavailable) }
        if response.isBusy { return .refused(.busy) }
        var page = AdminRetainedPage()
        page.items = response.items.map {
            AdminRetainedPage.Item(
                topic: result.array($0.topic), byteCount: $0.recordBytes,
                expiresAt: services.clock.shown($0.expiry))
        }
        if isWildcard { page.cursor = Self.cursor(after: asked, response) }
        return .retainedPage(page)
    }

    func retainedPreviews(
        _ asked: RetainPosition, isWildcard: Bool, _ result: RawSpan
    ) -> AdminResponse {
        guard let response = RetainResponse(result) else { return .refused(.unavailable) }
        if response.isBusy { return .refused(.busy) }
        var previews: [RetainedPreview] = []
        for item in response.items {
            let preview = RetainedPreview(
                record: result.extracting(item.record.range),
                expiresAt: services.clock.shown(item.expiry))
            guard let preview else { return .refused(.unavailable) }
            previews.append(preview)
        }
        return .data(
            .retained(previews, cursor: isWildcard ? Self.cursor(after: asked, response) : []))
    }

    /// Empty after the last page.
    private static func cursor(after asked: RetainPosition, _ response: RetainResponse) -> [UInt8] {
        var position = asked
        let next = response.hasMore ? response.cursor : nil
        return position.advance(to: next, rangeEnd: response.rangeEnd) ? position.encoded : []
    }

    func showRetained(_ tenant: TenantName, _ topic: [UInt8], _ ticket: UInt64) {
        guard Self.hasWildcard(topic) == false else {
            return respond(ticket, .refused(.topicInvalid))
        }
        var query = ByteWriter(capacity: 64)
        RetainQuery.writeMatch(
            tenant: tenant.bytes, filter: topic, messagesMax: 1, into: &query)
        let key = RetainKeys.routingKey(tenant: tenant.bytes, topic: topic)
        let task = AdminTask(ticket: ticket, step: .retainedShow)
        if !services.sendQuery(.retain, key, .admin(task), query.array) {
            respond(ticket, .refused(.busy))
        }
    }

    func retainedShown(_ ticket: UInt64, _ result: RawSpan) {
        guard let response = RetainResponse(result) else {
            return respond(ticket, .refused(.unavailable))
        }
        if response.isBusy { return respond(ticket, .refused(.busy)) }
        guard let item = response.items.first else {
            return respond(ticket, .refused(.notFound))
        }
        guard let message = AdminMessage(record: result.extracting(item.record.range)) else {
            return respond(ticket, .refused(.unavailable))
        }
        respond(ticket, .message(message, expiresAt: services.clock.shown(item.expiry)))
    }

    /// Deletes a retained message without notifying subscribers.
    func clearRetained(_ tenant: TenantName, _ topic: [UInt8], _ ticket: UInt64) {
        guard Self.hasWildcard(topic) == false else {
            return respond(ticket, .refused(.topicInvalid))
        }
        var command = RetainCommandEncoder()
        command.clear(tenant: tenant.bytes, topic: topic)
        let bytes = command.writer.array
        let key = RetainKeys.routingKey(tenant: tenant.bytes, topic: topic)
        let task = AdminTask(ticket: ticket, step: .retainedClear)
        if !services.propose(.retain, key, .admin(task), { $0.append(bytes) }) {
            respond(ticket, .refused(.busy))
        }
    }

    func retainedCleared(_ ticket: UInt64, _ result: RawSpan) {
        let code = RetainResultDecoder.results(result)?.first?.code ?? .malformed
        respond(
            ticket,
            code == .cleared ? .done : .refused(code == .absent ? .notFound : .unavailable))
    }
}
