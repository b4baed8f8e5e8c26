import Base
import EventLoops
import Inbox
import NodeAPI
import NodeServices
import Policy

/// Lists and cancels the delayed messages of a tenant. Each value serves one request, on a thread
/// of its own.
package struct DelayedMessages {
    /// Identifies a message in its tenant, as `DUE-NUMBER-SHARD`.
    package struct ID: Comparable, Sendable, CustomStringConvertible {
        fileprivate let inShard: DelayedID
        fileprivate let shard: Int

        package var description: String { "\(inShard.dueAt)-\(inShard.number)-\(shard)" }

        package static func < (left: Self, right: Self) -> Bool {
            (left.inShard, left.shard) < (right.inShard, right.shard)
        }
    }

    /// Some messages, and where the list continues.
    package struct Page: Sendable {
        /// All delayed messages of the shards that were asked.
        package var total = 0
        package var items:
            [(id: ID, dueAt: WallTime, user: [UInt8]?, message: AdminQueuedMessage)] = []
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

    package static func run<Value: Sendable>(
        of tenant: TenantName, on gateway: AdminGateway,
        _ body: @escaping @Sendable (DelayedMessages) throws -> Value
    ) async throws(QueueError) -> Value {
        try await NodeChannel.run(on: gateway) {
            try $0.require(.budgets, for: "delayed messages")
            return try body(DelayedMessages(tenant: tenant, channel: $0))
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
        let first = start?.inShard ?? DelayedID(dueAt: 0, number: 0)
        let offset = Int64(channel.wallTime.milliseconds) - Int64(channel.messageTime.milliseconds)
        var result = Page()
        for shard in hash.map({ [DelayedShards.shard(of: $0)] }) ?? Array(0..<DelayedShards.count) {
            let own = DelayedID(
                dueAt: first.dueAt, number: first.number + (shard < start?.shard ?? 0 ? 1 : 0))
            let query = DelayedQuery(self[shard].session, from: own, limit: limit, topicHash: hash)
            guard let page = DelayedPage.decode(try self[shard].query(.delayed(query))) else {
                throw QueueError(.refused(.busy))
            }
            result.total += page.total
            if let next = page.next.map({ ID(inShard: $0, shard: shard) }) {
                result.next = min(result.next ?? next, next)
            }
            for (id, envelope) in page.items {
                let user = MessageEnvelope(envelope).user
                guard wanted.user == nil || wanted.user == user,
                    let queued = Self.preview(envelope),
                    wanted.topic == nil || wanted.topic == queued.message.topic
                else { continue }
                result.items.append(
                    (
                        ID(inShard: id, shard: shard),
                        WallTime(milliseconds: id.dueAt).shifted(byMilliseconds: offset), user,
                        queued
                    ))
            }
        }
        let known = result.items.filter { item in result.next.map { item.id < $0 } ?? true }.sorted
        { $0.id < $1.id }
        return Page(
            total: result.total, items: Array(known.prefix(limit)),
            next: known.dropFirst(limit).first?.id ?? result.next)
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
        for (shard, part) in Dictionary(grouping: ids, by: \.shard) {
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
        let deadline = EventLoop.clock + ManagementLimits.requestTime
        var count = 0
        var next = start
        repeat {
            let page = try list(wanted, from: next, limit: .max)
            count += try cancel(page.items.map(\.id))
            next = page.next
        } while next != nil && EventLoop.clock < deadline
        return (count, next)
    }
}

extension DelayedMessages.ID {
    package init?(_ text: String) {
        let parts = text.split(separator: "-", omittingEmptySubsequences: false).map {
            Int($0) ?? -1
        }
        guard parts.count == 3, !parts.contains(-1), parts[2] < DelayedShards.count else {
            return nil
        }
        self.init(
            inShard: DelayedID(dueAt: UInt64(parts[0]), number: UInt64(parts[1])), shard: parts[2])
    }
}
