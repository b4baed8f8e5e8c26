import Base
import Inbox
import NodeAPI
import Policy
import Queues

/// What the range of a sink's queue says about it.
package struct QueueState: Sendable {
    /// Nil if the range did not respond.
    let summary: SessionSummary?
    /// When the oldest message was published, if it was read.
    var oldestAt: WallTime?
    /// What the sink has yet to read from its stream. Nil if a partition of that did not respond.
    private var unread: StreamBacklog? = StreamBacklog()
    /// In a sink for all tenants: the sums of their queues, the largest queue, and its limit.
    private var tenants: (sum: ReaderCredit.Amount, largest: ReaderCredit.Amount, limit: UInt64)?
    /// Whether a range with queues of tenants did not respond.
    private(set) var areTenantsUnavailable = false

    /// The queued messages and the unread ones. If there are too many to find the matches among
    /// the unread messages, all count.
    package var messages: Int {
        queued.messages + Int(clamping: unread.map { $0.messages ?? $0.lag } ?? 0)
    }
    /// If not, `messages` is too low.
    package var isBacklogKnown: Bool { summary != nil && unread != nil && !areTenantsUnavailable }
    var isStreamUnavailable: Bool { unread == nil }
    package var bytes: Int { queued.bytes }

    /// The contents of the one queue that is nearest to the limit.
    var fullest: ReaderCredit.Amount { tenants?.largest ?? (messages, bytes) }

    private var queued: ReaderCredit.Amount {
        tenants?.sum ?? (
            Int(summary?.queuedMessages ?? 0), Int(clamping: summary?.queuedBytes ?? 0)
        )
    }

    package func ageSeconds(at now: WallTime) -> Int {
        Int((now.milliseconds - min(oldestAt ?? unread?.oldestAt ?? now, now).milliseconds) / 1_000)
    }

    /// Whether a message of this size exceeds the queue's own limit.
    package func isFull(adding size: Int) -> Bool {
        guard let limit = tenants?.limit ?? summary?.limits.bytesMax, limit > 0 else {
            return false
        }
        return fullest.bytes + size > limit
    }

    /// `backlogs` is nil if they could not be listed.
    mutating func add(_ backlogs: [TenantBacklog]?, limit: UInt64) {
        let all = (backlogs ?? []).map {
            (messages: Int($0.messages), bytes: Int(clamping: $0.bytes))
        }
        let sum = all.reduce((messages: 0, bytes: 0)) {
            ($0.messages + $1.messages, $0.bytes + $1.bytes)
        }
        tenants = (sum, all.max { $0.bytes < $1.bytes } ?? (0, 0), limit)
        areTenantsUnavailable = backlogs == nil
    }

    /// The time of the first message in the response to a `peek`.
    static func publishTime(_ response: AdminResponse?) -> WallTime? {
        let oldest = response?.bytes.flatMap(PeekResponse.decode)?.messages.first
        return oldest.map { WallTime(milliseconds: $0.publishedAt) }
    }

    private init(summary: SessionSummary?) { self.summary = summary }

    /// Queries all queues. `needsAge` selects, by index, those whose oldest message is read.
    /// With `measured`, only those queues get their unread messages, from one page each.
    static func read(
        _ names: [AdminSessionName], _ channel: NodeChannel, measured: [Int]? = nil,
        needsAge: (Int) -> Bool
    )
        -> [QueueState]
    {
        let queues = names.map { ManagedQueue($0, channel) }
        let configuration = channel.configuration.snapshot
        // The position is read first, so that a page that is fed meanwhile is not missed.
        let positions = queues.enumerated().map { index, queue -> UInt32? in
            let hasStreams = configuration.count(of: .stream, in: .only(queue.name.tenant)) > 0
            guard hasStreams, measured?.contains(index) != false else { return nil }
            return queue.send(.replays(queue.session))
        }
        var states = channel.wait(for: queues.map { $0.send(.show($0.session)) }).map { response in
            QueueState(summary: response?.bytes.map { .decode($0) ?? SessionSummary() })
        }
        let peeks = queues.enumerated().map { index, queue in
            states[index].messages > 0 && needsAge(index)
                ? queue.send(.peek(queue.session, from: 0, limit: 1)) : nil
        }
        for (index, response) in channel.wait(for: peeks).enumerated() {
            states[index].oldestAt = publishTime(response)
        }
        var backlogs = StreamBacklogs(
            channel, pagesMax: measured == nil ? StreamBacklogs.pagesMax : 1)
        for (index, response) in channel.wait(for: positions).enumerated() {
            guard let response, states[index].summary != nil else { continue }
            states[index].unread = countUnread(response, of: queues[index], &backlogs)
        }
        return states
    }

    /// A position in another stream has no backlog; see `AbandonedPosition`.
    private static func countUnread(
        _ replays: AdminResponse, of queue: ManagedQueue, _ backlogs: inout StreamBacklogs
    ) -> StreamBacklog? {
        guard let stored = replays.bytes.flatMap(StoredReplay.decodeList) else { return nil }
        let configuration = queue.channel.configuration.snapshot
        guard let cursor = stored.first?.cursor,
            let position = SinkPosition(of: queue.name, in: configuration),
            let stream = position.stream(in: configuration), stream.layout == cursor.layout
        else { return StreamBacklog() }
        return backlogs.count(
            in: stream, from: cursor, filters: position.filters, isOwn: position.reads
        ).map { position.limit($0, from: cursor) }
    }
}
