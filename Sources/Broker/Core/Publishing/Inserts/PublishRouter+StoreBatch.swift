import Base
import Dist
import Inbox
import KV
import MQTT
import Policy

/// Stores a batch of publishes (see `PublishRouter+PublishBatch`) whose only receiver is one
/// persistent session. The batch needs one insert command, one tracker and one result. Behind an
/// open direct message, it takes that message's way instead.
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
        let isDirect = direct.hasLegs(of: session.ref)
        var most = Int.max
        if isDirect {
            withCommonMessage(bytes, session) {
                most = direct.chooseForBatch(&$0, plan, session.ref, serial: serial)
            }
        }
        let nobody = UnsafeBufferPointer<Subscriber>(start: nil, count: 0)
        guard
            let batch = batch(from: start, bytes, countMax: most, to: nobody, waits: true, session)
        else { return nil }
        var progress = FanOutProgress(
            origin: .batch(session.ref, serial: serial, count: UInt32(batch.count)), waits: true)
        progress.source = PublishSource(plan: plan, publisher: publisher, tenant: tenant)
        let encoded = UnsafeRawBufferPointer(
            rebasing: bytes.borrowedBytes[start.offset..<batch.end])
        if isDirect {
            let block = block(of: encoded, batch, bytes, session)
            withCommonMessage(bytes, session) {
                direct.send(&$0, batch: block, from: session.ref, &progress)
            }
            block.release()
            return batch.end
        }
        var receivers = StoredReceivers(
            plan, publisherHash: publisher, tenant: services.tenants.nameBytes(of: tenant))
        var packets = StoredPublishBatch(encoded, count: batch.count, like: run.first)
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
            case .batch(_, _, let count) = trackers[tracker].pointee.origin, result.count == count
        else { return false }
        if result.isAllStored {
            services.events.count(.delivered, task.tenant, by: result.count)
            fanOutLegDone(tracker)
            return true
        }
        for (number, own) in splitBatch(tracker).enumerated() {
            let single = InsertTask(tracker: own, tenant: task.tenant, receivers: task.receivers)
            insertDone(single, .done, result.result(of: number))
        }
        return true
    }

    /// Replaces the tracker of a batch, which has one leg, with one for each of its publishes.
    func splitBatch(_ tracker: TrackerRef) -> [TrackerRef] {
        let origin = exchange(&trackers[tracker].pointee.origin, with: .none)
        guard case .batch(let ref, let serial, let count) = origin else {
            invariantFailed("publish \(tracker) is not a batch")
        }
        let source = trackers[tracker].pointee.source
        defer { fanOutLegDone(tracker) }
        return (0..<count).map {
            trackers.open(.session(ref, serial: serial &+ $0), source, legs: 1)
        }
    }
}
