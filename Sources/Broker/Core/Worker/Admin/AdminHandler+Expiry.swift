import Base
import Inbox
import NodeAPI
import Retain

/// Removes a tenant's idle sessions, queued messages and old retained messages. The range decides
/// when it applies the command, so a session that has reconnected or a message that was replaced is
/// never removed.
extension AdminHandler {
    /// The cursor is the first key of a bucket.
    func expireSessions(
        _ list: AdminList, idleSeconds: UInt32, _ respond: @escaping Responder<AdminRemoval>
    ) {
        guard list.cursor.isEmpty || list.cursor.count == 2 else {
            return respond(.failure(.malformed))
        }
        let bucket = list.cursor.reduce(UInt16(0)) { $0 << 8 | UInt16($1) }
        let command = InboxCommand.expireTenant(
            ExpireTenantCommand(
                tenant: list.tenant.bytes, idleSeconds: idleSeconds, firstBucket: bucket))
        propose(command.encoded, at: InboxKeys.bucketStart(bucket), respond) { result in
            guard let expired = ExpiryResult.decode(result.array) else {
                return respond(.failure(.unavailable))
            }
            let cursor = expired.nextBucket.map(InboxKeys.bucketStart) ?? []
            respond(.success((Int(expired.count), cursor)))
        }
    }

    func withdraw(
        _ wanted: WithdrawalQuery, isDryRun: Bool, _ respond: @escaping Responder<AdminWithdrawal>
    ) {
        let key = InboxKeys.bucketStart(wanted.position.bucket)
        query(InboxQuery.withdrawals(wanted).encoded, at: key, respond) { [self] result in
            let response = result.array
            guard let page = WithdrawalPage.decode(response) else {
                let isCrowded = InboxResult.status(of: response) == .crowded
                return respond(.failure(isCrowded ? .busy : .unavailable))
            }
            if isDryRun || page.command.isEmpty {
                return respond(.success((page.found, page.next)))
            }
            propose(InboxCommand.withdraw(page.command).encoded, at: key, respond) { result in
                guard let done = WithdrawResult.decode(result.array) else {
                    return respond(.failure(.unavailable))
                }
                respond(
                    .success((page.removed(by: done), done.isStale ? wanted.position : page.next)))
            }
        }
    }

    func expireRetained(
        _ list: AdminList, ageSeconds: UInt32, _ respond: @escaping Responder<AdminRemoval>
    ) {
        var list = list
        list.limit = NodeRequestLimits.retainedPerExpiry
        let tenant = list.tenant.bytes
        readPage(list, hasRecords: false, respond) { [self] response, page, cursors in
            let topics = response.items.map { page.array($0.topic) }
            guard let first = topics.first else { return respond(.success((0, cursors.next))) }
            var command = RetainCommandEncoder()
            for topic in topics {
                command.clear(tenant: tenant, topic: topic, ageSeconds: ageSeconds)
            }
            let key = RetainKeys.routingKey(tenant: tenant, topic: first)
            propose(command.writer.array, to: .retain, at: key, respond) { result in
                guard let codes = RetainResultDecoder.results(result)?.map(\.code),
                    codes.allSatisfy(\.isDone)
                else { return respond(.failure(.unavailable)) }
                // An absent topic may have moved to the other half of a split, so list this page
                // again.
                let cursor = codes.contains(.absent) ? cursors.own : cursors.next
                respond(.success((codes.count { $0 == .cleared }, cursor)))
            }
        }
    }
}
