import Base
import Inbox
import KV
import MQTT
import Policy

/// A publish whose message was added to the insert command of an earlier one. The fields are those
/// that its own `InsertTask` would have had.
struct JoinedPublish {
    let tracker: TrackerRef
    let topicHash: UInt64
    let diversionRound: GroupDiversion.Round?
    var charge: WindowCharge
}

/// Gives the publishes of a write one insert command if they go to the same queue, as those of a
/// fleet do. They then share one operation, one lookup of the queue and one result.
///
/// A command has one receiver, so a split of its range never divides it. A publish joins only the
/// newest command of that range, which keeps the order of all commands.
extension PublishRouter {
    /// A command is applied in one step, so this bounds its time.
    private static var joinedMax: Int { 255 }
    /// A larger message gains too little.
    private static var joinedBytesMax: Int { 16 << 10 }

    /// Whether the command is a client's single publish, for a single queue.
    @inline(__always)
    func isJoinable(_ batch: InsertBatches.Batch, _ progress: FanOutProgress) -> Bool {
        guard case .session = progress.origin else { return false }
        return progress.waits && batch.encoder.receiverCount == 1
            && batch.byteCount <= Self.joinedBytesMax && batch.largeRecord == nil
    }

    /// Returns false if the message needs its own command.
    func joinLastInsert(
        _ batch: InsertBatches.Batch, _ tenant: TenantSlot, _ progress: inout FanOutProgress,
        round: GroupDiversion.Round?
    ) -> Bool {
        var first: InsertTask?
        let deadline = services.publishDeadline()
        let hasJoined = InboxKeys.withRoutingKey(batch.bucket) { key in
            client.extendLastCommand(.inbox, key: key, now: services.now, by: deadline) {
                token, offset, bytes in
                guard case .insert(let task) = services.operations.operation(token),
                    task.isJoinable,
                    task.tenant == tenant, task.joined.count < Self.joinedMax,
                    task.receivers.isSingle(like: batch.receivers)
                else { return false }
                batch.encoder.append(to: &bytes, commandAt: offset, total: task.joined.count + 2)
                first = task
                return true
            }
        }
        guard hasJoined, let first else { return false }
        let publish = JoinedPublish(
            tracker: track(&progress), topicHash: progress.topicHash, diversionRound: round,
            charge: chargeStored(batch.weight, to: tenant))
        first.joined.append(publish)
        return true
    }

    /// Finishes each publish of the command as if it had had its own.
    func joinedInsertsDone(_ task: InsertTask, _ status: CompletionStatus, _ all: InsertResult?) {
        let joined = exchange(&task.joined, with: [])
        let result = all?.count == joined.count + 1 ? all : nil
        insertDone(task, status, result?.result(of: 0))
        let isAllStored = result?.isAllStored == true
        for position in joined.indices {
            var publish = joined[position]
            fanOuts.stored.windows.release(&publish.charge)
            if isAllStored {
                publish.diversionRound?.openInserts -= 1
                services.recordDelivered(task.tenant, 1)
                trackers[publish.tracker].pointee.isStored = true
                fanOutLegDone(publish.tracker)
                continue
            }
            let single = InsertTask(
                tracker: publish.tracker, tenant: task.tenant, receivers: task.receivers)
            single.topicHash = publish.topicHash
            single.diversionRound = publish.diversionRound
            insertDone(single, status, result?.result(of: position + 1))
        }
    }
}
