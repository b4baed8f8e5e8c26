import Inbox

/// A query or proposal that `StreamReaders` has in flight.
enum StreamOperation {
    /// The steps of an entry of a SUBSCRIBE, and the step of an UNSUBSCRIBE.
    case state(SubscribeTask, entry: Int, partition: Int)
    case check(SubscribeTask, entry: Int, partition: Int)
    case open(SubscribeTask, entry: Int)
    case close(SubscribeTask)
    /// Lists the replays of a resumed session.
    case restore(SessionRef)
    /// Moves a stored replay to the new stream of its name.
    case rebind(StreamSubscription)
    case read(StreamRead)
    case tail(PartitionTail, offset: UInt64)
    case tailPage(PartitionTail, offset: UInt64)
    /// Queues a page, after which the stored cursor is this one.
    case feed(StreamSubscription, StreamCursor)
}
