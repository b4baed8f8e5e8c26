import Inbox
import Policy
import Queues

/// The messages of its stream that a sink had yet to read at one moment. It blocks the thread that
/// uses the channel.
struct UnreadMark: BacklogMark {
    private let stream: StoredStream
    /// The next offset of each partition of the stream.
    private let ends: [UInt64]
    private let readers: [(queue: ManagedQueue, position: SinkPosition)]
    private let channel: NodeChannel

    /// Nil if the sink reads no stream, or with `only`, another one.
    init?(_ record: StoredConnector, in only: StoredStream? = nil, _ channel: NodeChannel)
        throws(QueueError)
    {
        guard let sink = (try? ConnectorDefinition(running: record))?.sink else { return nil }
        let positions = (0..<record.partitions).map {
            SinkPosition(sink, partition: $0, during: record.handover)
        }
        guard let stream = positions[0].stream(in: channel.configuration.snapshot),
            only == nil || only?.key == stream.key
        else { return nil }
        self.stream = stream
        self.channel = channel
        readers = zip(record.queues, positions).map { (ManagedQueue($0, channel), $1) }
        ends = try StreamPartitions(stream, channel).ends()
    }

    func remaining() throws(QueueError) -> Int {
        var backlogs = StreamBacklogs(channel)
        var total = 0
        for (queue, position) in readers {
            guard let cursor = try cursor(of: queue) else { continue }
            let backlog = backlogs.count(in: stream, from: cursor, filters: position.filters) {
                position.reads($0) && cursor.offsets[$0] < ends[$0]
            }
            guard let backlog else { throw QueueError(.refused(.unavailable)) }
            let own = position.limit(backlog, from: cursor)
            total += Int(clamping: own.messages ?? own.lag)
        }
        return total
    }

    /// Nil if the partition has no position in the stream.
    private func cursor(of queue: ManagedQueue) throws(QueueError) -> StreamCursor? {
        guard let stored = try StreamFeeder.storedCursor(of: queue) else { return nil }
        if stored.layout == stream.layout { return stored }
        // A sink reads all of a stream that was created again.
        guard stored.layout.name == stream.name else { return nil }
        return StreamCursor(beginningOf: stream.layout, followsGap: false)
    }
}
