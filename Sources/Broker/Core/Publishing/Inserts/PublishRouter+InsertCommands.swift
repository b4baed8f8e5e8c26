import Base
import Inbox
import KV
import Policy

/// Proposes inserts within their tenant's window, and takes their responses.
extension PublishRouter {
    /// Proposes a message for persistent sessions. `mayExceedLimits` means that its publisher will
    /// be paused. A published message counts against its tenant's window, and pauses the
    /// connection that is being read if the window is then full.
    func propose(
        _ batch: InsertBatches.Batch, _ task: InsertTask, mayExceedLimits: Bool = false,
        writeRecord: (inout ByteWriter) -> Void = { _ in }
    ) -> Bool {
        // Replays and leases have their own flow control.
        let isPublish = task.replay == nil && task.lease == nil
        let deadline = isPublish ? services.publishDeadline() : .zero
        let isAccepted = services.submit(.insert(task)) { token in
            InboxKeys.withRoutingKey(batch.bucket) { key in
                if let record = batch.largeRecord {
                    return client.propose(
                        .inbox, key: key, token: token, now: services.now, record: record,
                        mayExceedLimits: mayExceedLimits,
                        head: { $0.append(batch.head) }, tail: { $0.append(batch.tail) })
                }
                return client.propose(
                    .inbox, key: key, token: token, now: services.now, by: deadline,
                    mayExceedLimits: mayExceedLimits
                ) { batch.write(into: &$0, writeRecord) }
            }
        }
        guard isAccepted, isPublish else { return isAccepted }
        task.charge = chargeStored(batch.weight, to: task.tenant)
        return true
    }

    @inline(__always)
    func chargeStored(_ weight: Int, to tenant: TenantSlot) -> WindowCharge {
        let charge = fanOuts.stored.windows.charge(weight, to: tenant)
        if !fanOuts.stored.windows.hasRoom(tenant), let reading = services.input.reading,
            services.beginYield(services.sessions[reading], for: .storedFanOut)
        {
            let publisher = services.sessions[reading].ref
            fanOuts.stored.windows.wait(.publisher(publisher), of: tenant, now: services.now)
        }
        return charge
    }

    @inline(__always)
    func releaseStored(_ charge: inout WindowCharge) { fanOuts.stored.windows.release(&charge) }

    func handleInsertResponse(
        _ task: InsertTask, _ status: CompletionStatus, _ result: RawSpan
    ) {
        fanOuts.stored.windows.release(&task.charge)
        let outcomes = status == .done ? InsertResult(result) : nil
        if !task.joined.isEmpty { return joinedInsertsDone(task, status, outcomes) }
        insertDone(task, status, outcomes)
    }
}
