import Base
import Queues
import Sinks

/// Reads and acknowledges the messages of one partition of a sink. Confined to one thread.
protocol PartitionReader: AnyObject {
    /// Whether nothing more arrives until messages are finished.
    var isFull: Bool { get }
    /// Whether the acknowledgements must catch up before another batch is sent.
    var isBehind: Bool { get }
    /// When to call `read` again, unless the channel's wakeup is signalled first.
    var deadline: Instant { get }

    /// How far it reads ahead.
    func setWindow(_ window: ReaderCredit.Amount)
    /// Passes on the messages that have arrived, with ascending receipts, and sends the requests
    /// that are due. Throws if the partition has another owner.
    func read(_ body: (SinkMessage, QueueReceipt) -> Void) throws(QueueError)
    func finish(_ receipts: [QueueReceipt])
    /// Waits until all finished messages are removed from their queues.
    func flush() throws(QueueError)
}
