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
    private var oldestAt: WallTime?
    /// What the sink has yet to read from its stream. Nil if a partition of that did not respond.
    private var unread: StreamBacklog? = StreamBacklog()

    /// The queued messages and the unread ones. If there are too many to find the matches among
    /// the unread messages, all count.
    package var messages: Int {
        Int(summary?.queuedMessages ?? 0) + Int(clamping: unread.map { $0.messages ?? $0.lag } ?? 0)
    }
    /// If not, `messages` is too low.
    package var isBacklogKnown: Bool { summary != nil && unread != nil }
    var isStreamUnavailable: Bool { unread == nil }
    package var bytes: Int { Int(clamping: summary?.queuedBytes ?? 0) }

    package func ageSeconds(at now: WallTime) -> Int {
        Int((now.milliseconds - min(oldestAt ?? unread?.oldestAt ?? now, now).milliseconds) / 1_000)
    }

    /// Whether a message of this size exceeds the queue's own limit.
    package func isFull(adding size: Int) -> Bool {
        guard let limit = summary?.limits.bytesMax, limit > 0 else { return false }
        return bytes + size > limit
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
            let oldest = response?.bytes.flatMap(PeekResponse.decode)?.messages.first
            states[index].oldestAt = oldest.map { WallTime(milliseconds: $0.publishedAt) }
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
