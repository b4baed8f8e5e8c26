import Base
import Inbox
import NodeAPI
import Retain

/// Removes a tenant's idle sessions and old retained messages. The range decides when it applies
/// the command, so a session that has reconnected or a message that was replaced is never removed.
extension AdminHandler {
    // MARK: Sessions

    /// The cursor is the first key of a bucket.
    func expireSessions(_ list: AdminList, _ idleSeconds: UInt32, _ ticket: UInt64) {
        guard list.cursor.isEmpty || list.cursor.count == 2 else {
            return respond(ticket, .refused(.malformed))
        }
        let bucket = list.cursor.reduce(UInt16(0)) { $0 << 8 | UInt16($1) }
        let command = ExpireTenantCommand(
            tenant: list.tenant.bytes, idleSeconds: idleSeconds, firstBucket: bucket)
        propose(.expireTenant(command), at: InboxKeys.bucketStart(bucket), .expireSessions, ticket)
    }

    func sessionsExpired(_ ticket: UInt64, _ result: RawSpan) {
        guard let expired = ExpiryResult.decode(result.array) else {
            return respond(ticket, .refused(.unavailable))
        }
        let cursor = expired.nextBucket.map(InboxKeys.bucketStart) ?? []
        respond(ticket, .data(.removed(Int(expired.count), cursor: cursor)))
    }

    // MARK: Retained messages

    func expireRetained(_ list: AdminList, _ ageSeconds: UInt32, _ ticket: UInt64) {
        var list = list
        list.limit = NodeRequestLimits.retainedPerExpiry
        listRetained(list, ticket) { position, isWildcard in
            .data(
                .retainedCandidates(list, position, isWildcard: isWildcard, ageSeconds: ageSeconds))
        }
    }

    func clearOld(
        _ list: AdminList, _ position: RetainPosition, isWildcard: Bool, ageSeconds: UInt32,
        _ ticket: UInt64, _ result: RawSpan
    ) {
        let listed = retainedPage(position, isWildcard: isWildcard, result)
        guard case .retainedPage(let page) = listed else { return respond(ticket, listed) }
        guard let first = page.items.first else {
            return respond(ticket, .data(.removed(0, cursor: page.cursor)))
        }
        var command = RetainCommandEncoder()
        for item in page.items {
            command.clear(tenant: list.tenant.bytes, topic: item.topic, ageSeconds: ageSeconds)
        }
        let bytes = command.writer.array
        let key = RetainKeys.routingKey(tenant: list.tenant.bytes, topic: first.topic)
        let step = DataStep.retainedExpired(cursor: position.encoded, next: page.cursor)
        let task = AdminTask(ticket: ticket, step: .data(step))
        if !services.propose(.retain, key, .admin(task), { $0.append(bytes) }) {
            respond(ticket, .refused(.busy))
        }
    }

    func retainedExpired(cursor: [UInt8], next: [UInt8], _ ticket: UInt64, _ result: RawSpan) {
        guard let codes = RetainResultDecoder.results(result)?.map(\.code),
            codes.allSatisfy(\.isDone)
        else { return respond(ticket, .refused(.unavailable)) }
        // An absent topic may have moved to the other half of a split, so list this page again.
        let count = codes.count { $0 == .cleared }
        respond(ticket, .data(.removed(count, cursor: codes.contains(.absent) ? cursor : next)))
    }
}
