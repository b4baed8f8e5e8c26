import Inbox

/// Messages that departed members left unacknowledged, on their way back to their groups' inboxes.
///
/// Owned by one worker. A group has a queue only while it has such messages. The messages have been
/// acknowledged to their publishers, so they wait for room if the inbox is full. They stop waiting
/// when their total size exceeds `bytesMax`.
package struct GroupReturnTable {
    private var queues: [SessionName: GroupReturnQueue] = [:]
    private var byteCount = 0
    package var bytesMax = WorkerLimits.groupReturnBytesMax

    var isEmpty: Bool { queues.isEmpty }
    var groupCount: Int { queues.count }
    var isOverLimit: Bool { byteCount > bytesMax }

    subscript(group: SessionName) -> GroupReturnQueue? { queues[group] }

    /// Appends a message to its group's queue and returns that queue.
    mutating func append(_ task: GroupReturn) -> GroupReturnQueue {
        let queue = queues[task.group] ?? GroupReturnQueue(group: task.group)
        queues[task.group] = queue
        byteCount += task.record.count
        queue.append(task)
        return queue
    }

    mutating func finish(_ task: GroupReturn, of queue: GroupReturnQueue) {
        byteCount -= task.record.count
        queue.finishOne()
    }

    mutating func removeIfDone(_ queue: GroupReturnQueue) {
        if queue.isDone { queues[queue.group] = nil }
    }
}
