import Base
import Inbox
import NodeAPI
import NodeServices
import Policy

/// Lists and cancels the delayed messages of a tenant. Each value serves one request, on a thread
/// of its own.
package struct DelayedMessages {
    /// Identifies a message in its tenant, as `DUE-NUMBER-SHARD`. If `DUE` is a date, the number of
    /// shards is added to `SHARD`.
    package struct ID: Sendable, CustomStringConvertible {
        fileprivate let inShard: DelayedID
        fileprivate let shard: Int

        package var description: String {
            guard let date = inShard.date else {
                return "\(inShard.dueAt)-\(inShard.number)-\(shard)"
            }
            return "\(date.milliseconds)-\(inShard.number)-\(shard + DelayedShards.count)"
        }

        /// `offset` is the milliseconds from range time to wall time.
        fileprivate func dueAt(_ offset: Int64) -> WallTime {
            inShard.date ?? WallTime(milliseconds: inShard.dueAt).shifted(byMilliseconds: offset)
        }

        fileprivate func precedes(_ other: ID, _ offset: Int64) -> Bool {
            (dueAt(offset), inShard.number, shard)
                < (other.dueAt(offset), other.inShard.number, other.shard)
        }
    }

    /// Some messages, and where the list continues.
    package struct Page: Sendable {
        /// All delayed messages of the shards that were asked.
        package var total = 0
        package var items:
            [(
                id: ID, dueAt: WallTime, user: [UInt8]?, address: String?,
                message: AdminQueuedMessage
            )] = []
        package var next: ID?
    }

    /// Selects messages. Nil selects all.
    package struct Selection: Sendable {
        let topic: [UInt8]?
        /// Empty for anonymous clients. A message of the API has no user.
        let user: [UInt8]?

        package init(topic: [UInt8]?, user: [UInt8]?) {
            self.topic = topic
            self.user = user
        }

        package var isAll: Bool { topic == nil && user == nil }
    }

    /// A list shows only the start of each payload, so that a page stays small.
    private static let payloadBytesMax = 4_096

    private let tenant: TenantName
    private let channel: NodeChannel

    init(tenant: TenantName, channel: NodeChannel) {
        self.tenant = tenant
        self.channel = channel
    }

    package static func run<Value: Sendable>(
        of tenant: TenantName, on gateway: AdminGateway,
        _ body: @escaping @Sendable (DelayedMessages) throws -> Value
    ) async throws(QueueError) -> Value {
        try await NodeChannel.run(on: gateway) {
            try body(DelayedMessages(tenant: tenant, channel: $0))
        }
    }

    private subscript(shard: Int) -> ManagedQueue {
        ManagedQueue(
            AdminSessionName(
                tenant: tenant, clientID: DelayedShards.name(shard, of: tenant.bytes).clientID),
            channel)
    }

    /// In the order in which they are due. A page may be empty although more follows.
    package func list(_ wanted: Selection, from start: ID?, limit: Int) throws(QueueError) -> Page {
        let hash = wanted.topic.map(DelayedShards.hash)
        let offset = wallOffset
        var result = Page()
        var nexts: [ID] = []
        for shard in hash.map({ [DelayedShards.shard(of: $0)] }) ?? Array(0..<DelayedShards.count) {
            let pages = try pages(of: shard, from: start, offset: offset, limit: limit, hash)
            result.total += pages[0].total
            nexts += pages.compactMap(\.next).map { ID(inShard: $0, shard: shard) }
            for (inShard, envelope) in pages.flatMap(\.items) {
                let user = MessageEnvelope(envelope).user
                guard wanted.user == nil || wanted.user == user,
                    let queued = Self.preview(envelope),
                    wanted.topic == nil || wanted.topic == queued.message.topic
                else { continue }
                let id = ID(inShard: inShard, shard: shard)
                result.items.append((id, id.dueAt(offset), user, address(in: envelope), queued))
            }
        }
        let next = nexts.min { $0.precedes($1, offset) }
        let known = result.items.filter { item in next.map { item.id.precedes($0, offset) } ?? true
        }
        .sorted { $0.id.precedes($1.id, offset) }
        return Page(
            total: result.total, items: Array(known.prefix(limit)),
            next: known.dropFirst(limit).first?.id ?? next)
    }

    /// The publisher's IP address, to which bans and rules apply when the message is due.
    private func address(in stored: [UInt8]) -> String? {
        let envelope = MessageEnvelope(stored)
        guard let identity = envelope.identity, let node = envelope.node else { return nil }
        let client = identity.withRawSpan {
            try? ClientIdentity($0, tenant: tenant, clientID: "", on: node)
        }
        return client?.address?.description
    }

    /// The milliseconds from range time to wall time. It is rounded, so that successive pages merge
    /// delays and dates in the same way.
    private var wallOffset: Int64 {
        let step = 100.0
        return Int64(
            (Double(channel.wallTime.lead(over: channel.messageTime)) / step).rounded() * step)
    }

    /// A shard's page of delays, and then its page of dates if it may have any.
    private func pages(of shard: Int, from start: ID?, offset: Int64, limit: Int, _ hash: UInt32?)
        throws(QueueError) -> [DelayedPage]
    {
        func page(from first: DelayedID) throws(QueueError) -> DelayedPage {
            let query = DelayedQuery(
                self[shard].session, from: first, limit: limit, topicHash: hash)
            guard let page = DelayedPage.decode(try self[shard].query(.delayed(query))) else {
                throw QueueError(.refused(.busy))
            }
            return page
        }
        let date = start?.dueAt(offset)
        let number = start.map { $0.inShard.number + (shard < $0.shard ? 1 : 0) } ?? 0
        let rangeTime = date?.shifted(byMilliseconds: -offset) ?? .zero
        var delays = try page(from: DelayedID(dueAt: rangeTime.milliseconds, number: number))
        if delays.next == nil, delays.items.last?.id.date == nil { return [delays] }
        delays.items.removeAll { $0.id.date != nil }
        if delays.next?.date != nil { delays.next = nil }
        return [delays, try page(from: DelayedID(date: date ?? .zero, number: number))]
    }

    private static func preview(_ envelope: [UInt8]) -> AdminQueuedMessage? {
        let record = Array(envelope[MessageEnvelope(envelope).recordOffset...])
        guard var message = record.withRawSpan({ AdminMessage(record: $0) }) else { return nil }
        let size = message.payload.count
        // Its expiry has not begun.
        message.payload = Array(message.payload.prefix(payloadBytesMax))
        message.expirySeconds = nil
        return AdminQueuedMessage(message: message, payloadBytes: size)
    }

    /// Returns how many of them were still waiting.
    package func cancel(_ ids: [ID]) throws(QueueError) -> Int {
        var count = 0
        for (shard, part) in Dictionary(grouping: ids, by: \.shard).sorted(by: { $0.key < $1.key })
        {
            let result = try self[shard].propose(
                .cancelDelayed(self[shard].session, part.map(\.inShard)))
            count += BatchResult.decode(result)?.statuses.count { $0 == .ok } ?? 0
        }
        return count
    }

    /// Cancels messages for as long as a request may take. `next` is nil if none remains.
    package func cancel(_ wanted: Selection, from start: ID?) throws(QueueError) -> (
        count: Int, next: ID?
    ) {
        let deadline = channel.now + ManagementLimits.requestTime
        var count = 0
        var next = start
        repeat {
            let page = try list(wanted, from: next, limit: .max)
            count += try cancel(page.items.map(\.id))
            next = page.next
        } while next != nil && channel.now < deadline
        return (count, next)
    }
}

extension DelayedMessages.ID {
    package init?(_ text: String) {
        let parts = text.split(separator: "-", omittingEmptySubsequences: false).map {
            Int($0) ?? -1
        }
        guard parts.count == 3, !parts.contains(-1), parts[2] < 2 * DelayedShards.count else {
            return nil
        }
        let (due, number) = (UInt64(parts[0]), UInt64(parts[1]))
        let inShard =
            parts[2] < DelayedShards.count
            ? DelayedID(dueAt: due, number: number)
            : DelayedID(date: WallTime(milliseconds: due), number: number)
        self.init(inShard: inShard, shard: parts[2] % DelayedShards.count)
    }
}
