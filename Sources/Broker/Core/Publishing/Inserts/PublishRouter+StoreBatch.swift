import Base
import Dist
import Inbox
import KV
import MQTT
import Policy

/// Stores a batch of publishes (see `PublishRouter+PublishBatch`) whose only receiver is one
/// persistent session. The batch needs one insert command, one tracker and one result.
extension PublishRouter {
    /// Returns the offset after the batch, or nil if the packets must be handled one by one.
    @inline(never)
    func storeBatch(
        _ start: PublishBatchStart, _ bytes: RawSpan, _ plan: RoutePlan, _ session: SessionHandle
    ) -> Int? {
        let (tenant, publisher) = (session.pointee.tenant, session.pointee.publisherHash)
        let record = services.tenants[tenant]
        let id = plan.string(plan.stored[0].clientID)
        let isPartitioned = QueueRole(id).isPartitioned
        guard run.first.qos != .atMostOnce, plan.ownTokens.isEmpty, plan.addresses.isEmpty,
            plan.groups.isEmpty, !isPartitioned || SinkQueueID.isOnlyPartition(id),
            !services.isolation.plans.isObserving, !nodeLoad.isDiskFull,
            fanOuts.stored.isEmpty,
            record.pointee.settings.persistentFanoutMax > 0,
            record.pointee.settings.persistentFanoutBytesMax >= WorkerLimits.sharedPayloadMin,
            record.pointee.settings.totalPersistentFanOutBytesPerSecond == 0
        else { return nil }
        let serial = session.pointee.windows.inbound.nextSerial
        let nobody = UnsafeBufferPointer<Subscriber>(start: nil, count: 0)
        guard
            let batch = batch(from: start, bytes, countMax: .max, to: nobody, waits: true, session)
        else { return nil }
        var progress = FanOutProgress(
            origin: .batch(session.ref, serial: serial, count: UInt32(batch.count)), waits: true)
        progress.source = PublishSource(plan: plan, publisher: publisher, tenant: tenant)
        var receivers = StoredReceivers(
            plan, publisherHash: publisher, tenant: services.tenants.nameBytes(of: tenant))
        var packets = bytes.withUnsafeBytes {
            StoredPublishBatch(
                UnsafeRawBufferPointer(rebasing: $0[start.offset..<batch.end]), count: batch.count,
                like: run.first)
        }
        withCommonMessage(bytes, session) { common in
            var first = packets.removeFirst(like: common)
            inserts.following = packets
            let receiverCount = storeNext(.max, of: &receivers, &first, &progress)
            inserts.following = nil
            services.metrics.storedOut &+= UInt64(
                (isPartitioned ? 1 : receiverCount) * packets.count)
        }
        if progress.tracker == nil { finish(progress.origin, .success) }
        return batch.end
    }

    /// Handles the result of a batch's insert. Unless every message was simply stored, each one
    /// continues as a publish of its own. Returns false if the insert was not that of a batch.
    @inline(never)
    func batchInserted(_ task: InsertTask, _ result: InsertResult) -> Bool {
        guard let tracker = task.tracker,
            case .batch(let ref, let serial, let count) = trackers[tracker].pointee.origin,
            result.count == count
        else { return false }
        defer { fanOutLegDone(tracker) }
        if result.isAllStored {
            services.events.count(.delivered, task.tenant, by: result.count)
            return true
        }
        trackers[tracker].pointee.origin = .none
        let source = trackers[tracker].pointee.source
        for number in 0..<count {
            let own = trackers.open(.session(ref, serial: serial &+ number), source, legs: 1)
            let single = InsertTask(tracker: own, tenant: task.tenant, receivers: task.receivers)
            insertDone(single, .done, result.result(of: Int(number)))
        }
        return true
    }
}
