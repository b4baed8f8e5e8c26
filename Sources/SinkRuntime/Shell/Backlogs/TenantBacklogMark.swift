import Inbox
import Policy
import Queues

/// The messages that the queues of a sink for all tenants had at one moment. It blocks the thread
/// that uses the channel.
struct TenantBacklogMark: BacklogMark {
    private let queues: TenantQueues
    /// By tenant.
    private let marked: [[UInt8]: TenantBacklog]

    init(_ record: StoredConnector, _ channel: NodeChannel) throws(QueueError) {
        queues = TenantQueues(of: record, channel)
        marked = Dictionary(try queues.backlogs().map { ($0.tenant, $0) }) { $1 }
    }

    func remaining() throws(QueueError) -> Int {
        var count = 0
        for current in try queues.backlogs() {
            guard let end = marked[current.tenant], end.incarnation == current.incarnation,
                current.oldestSequence <= end.newestSequence
            else { continue }
            let span = end.newestSequence - current.oldestSequence + 1
            count += Int(min(UInt64(current.messages), span))
        }
        return count
    }
}
