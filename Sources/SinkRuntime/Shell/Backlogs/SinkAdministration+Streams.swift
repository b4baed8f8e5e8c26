import Policy
import Queues

extension SinkAdministration {
    /// Waits briefly for the sinks that read a stream which is about to be deleted. Fails if one of
    /// them still has unread messages there.
    package func requireNoUnreadMessages(in stream: StoredStream) throws(QueueError) {
        var readers: [(sink: StoredConnector, mark: UnreadMark)] = []
        for sink in try channel.currentConfiguration().connectors.map(\.record)
        where sink.tenant == stream.tenant && !sink.isDeleted {
            if let mark = try UnreadMark(sink, in: stream, channel) { readers.append((sink, mark)) }
        }
        let counts = try channel.drain(
            readers.map(\.mark), isMoving: readers.contains { $0.sink.forwardsMessages })
        for (reader, count) in zip(readers, counts) where count > 0 {
            throw .wouldDiscard(
                deleting: stream.subject,
                "\(reader.sink.subject) has not read \(count) of its messages")
        }
    }
}
