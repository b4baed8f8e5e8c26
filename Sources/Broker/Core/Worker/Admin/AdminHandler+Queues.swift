import Base
import Inbox
import MQTT
import NodeAPI
import Policy

/// Lists shared groups and the space of queues, and reads a queue without changing it.
extension AdminHandler {
    func groups(_ list: AdminList, _ respond: @escaping Responder<AdminPage<GroupSummary>>) {
        guard let cursor = AdminCursor(list.cursor) else { return respond(.failure(.malformed)) }
        let page = ListQuery(
            tenant: list.tenant.bytes, cursor: cursor.position, limit: UInt32(list.pageSize))
        query(InboxQuery.groups(page).encoded, at: cursor.position, respond) { result in
            guard let response = GroupsResponse.decode(result.array) else {
                return respond(.failure(.unavailable))
            }
            respond(.success((response.groups, AdminCursor.next(at: response.cursor))))
        }
    }

    func queueShares(_ respond: Responder<[TenantName: QueueShare]>) {
        let space = services.nodeLoad.queueSpace(services.limits)
        var shares: [TenantName: QueueShare] = [:]
        for (name, account) in services.options.accounts.all
        where account.used(.totalPersistentSessionSpaceBytes) >= QueueShare.notableBytes {
            let quota = services.tenants.settings(for: name).totalPersistentSessionSpaceBytes
            shares[name] = BacklogAllowance(account, quota: quota, space).share
        }
        respond(.success(shares))
    }

    func queue(
        _ list: AdminList, isGroup: Bool,
        _ respond: @escaping Responder<AdminPage<AdminQueuedMessage>>
    ) {
        guard let first = Self.position(list.cursor) else { return respond(.failure(.malformed)) }
        // The caller must not name an internal record by its generated client ID.
        let name =
            isGroup
            ? SharedName(list.pattern)?.inbox(list.tenant.bytes)
            : SessionName(tenant: list.tenant.bytes, clientID: list.pattern)
        guard let name, name.clientID.count <= UInt16.max, QueueRole(list.pattern).isClient else {
            return respond(.failure(.notFound))
        }
        let peek = InboxQuery.peek(name, from: first, limit: UInt32(list.pageSize))
        query(peek.encoded, at: InboxKeys.routingKey(name), respond) { result in
            let bytes = result.array
            guard let response = PeekResponse.decode(bytes) else {
                let isAbsent = InboxResult.status(of: bytes) == .noSession
                return respond(.failure(isAbsent ? .notFound : .busy))
            }
            let messages = response.messages.map(AdminQueuedMessage.init)
            respond(.success((messages, Self.cursor(response.next))))
        }
    }

    /// The cursor counts messages from the front, because this queue has no sequence numbers.
    func peekConnection(_ list: AdminList, token: UInt64, _ ticket: UInt64) {
        guard let first = Self.position(list.cursor) else {
            return respond(ticket, .refused(.malformed))
        }
        let name = AdminSessionName(tenant: list.tenant, clientID: list.pattern)
        withConnection(AdminConnectionName(session: name, token: token), ticket) { session in
            let count = session.pointee.windows.queue.count
            var (position, bytes) = (Int(clamping: first), 0)
            var messages: [AdminQueuedMessage] = []
            while position < count, messages.count < list.limit, bytes < InboxLimits.listPageBytes {
                let queued = session.pointee.windows.queue[position]
                let preview = MessagePreview(
                    record: RawSpan(_unsafeBytes: queued.record.bytes), qos: queued.qos.rawValue,
                    retain: queued.retain)
                if let preview { messages.append(AdminQueuedMessage(preview)) }
                bytes += queued.record.count
                position += 1
            }
            let cursor = Self.cursor(position < count ? UInt64(position) : 0)
            respond(ticket, .data(.queue(messages, cursor: cursor)))
        }
    }

    /// Decodes the cursor of a queue: nothing for the start, or a position u64.
    private static func position(_ cursor: [UInt8]) -> UInt64? {
        cursor.isEmpty || cursor.count == 8 ? cursor.reduce(0) { $0 << 8 | UInt64($1) } : nil
    }

    private static func cursor(_ position: UInt64) -> [UInt8] {
        position == 0 ? [] : withUnsafeBytes(of: position.bigEndian) { [UInt8]($0) }
    }
}
