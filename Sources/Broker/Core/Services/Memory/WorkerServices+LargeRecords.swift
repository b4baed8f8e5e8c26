import Base
import KV
import Policy

/// Charges large messages to `LargeMemory`, and passes them on by reference.
extension WorkerServices {
    /// Gives a large message its record, which all ranges and workers then share. Call it where a
    /// message enters the worker.
    @inline(__always)
    func chargeIfLarge(_ message: inout Message, in pool: LargeMemory.Pool = .uploads) {
        if message.payload.count >= WorkerLimits.sharedPayloadMin { charge(&message, in: pool) }
    }

    @inline(never)
    private func charge(_ message: inout Message, in pool: LargeMemory.Pool) {
        guard message.payload.count >= largeBytesMin, !message.hasRecord else { return }
        message.encode(into: nodeLoad.large.allocateAdmitted(message.recordSize, in: pool))
        largePackets.finishCurrent()
        mailAllowance.record(size: message.payload.count, now: now)
    }

    /// Nil for a message that is copied into its commands.
    @inline(__always)
    func largeRecord(of message: inout Message) -> LargeRecord? {
        message.payload.count < largeBytesMin ? nil : LargeRecord(sharing: message.record())
    }

    /// Attaches a large message to the next frame for `address`. Returns false if the caller must
    /// append its record to that frame.
    @inline(__always)
    func attachIfLarge(_ message: inout Message, to address: WorkerAddress) -> Bool {
        message.payload.count >= WorkerLimits.sharedPayloadMin && attach(&message, to: address)
    }

    @inline(never)
    private func attach(_ message: inout Message, to address: WorkerAddress) -> Bool {
        // Only a pooled block can be charged to a tenant by any thread.
        guard message.payload.count >= sendBuffer.attachedBytesMin, message.hasRecord,
            message.record().isPooled
        else { return false }
        sendBuffer.attach(LargeRecord(sharing: message.record()), to: address, as: .message)
        return true
    }

    /// Like the other `propose`, for a command around a large record.
    func propose(
        _ store: StoreKind, _ key: [UInt8], _ operation: Operation, record: LargeRecord,
        head: (inout ByteWriter) -> Void, tail: (inout ByteWriter) -> Void
    ) -> Bool {
        submit(operation) { token in
            key.withRawSpan {
                client.propose(
                    store, key: $0, token: token, now: now, record: record,
                    mayExceedLimits: operation.hasTenantWindow, head: head, tail: tail)
            }
        }
    }

    /// Responds to a receiver that wants a part of an offered record, or has all of it.
    func serve(_ wanted: LargeWanted, to receiver: WorkerAddress) {
        let number = wanted.name.number
        let record = sendBuffer.offers.record(era: wanted.name.era, number: number, for: receiver)
        if let record, wanted.offset >= record.count { return sendBuffer.offers.remove(number) }
        // A fenced process may still run. It would skip the record, and deliver later messages.
        if record == nil, cluster.isLost(receiver.node) { return }
        let isLocal = receiver.node == address.node
        wanted.respond(with: record, to: receiver, isLocal: isLocal, sendBuffer)
        reviewOffers()
    }

    /// Takes the records of late offers out of their pools, so that a slow link holds none.
    @inline(never)
    func reviewOffers() {
        guard now >= offersReviewAt else { return }
        offersReviewAt = now + Self.offersReviewInterval
        sendBuffer.offers.review(now: now, relocate: relocate)
    }

    private static var offersReviewInterval: Duration { .milliseconds(50) }

    /// Copies a record for its tenant. Without spare memory, it goes to the pool `slowOffers`.
    private func relocate(_ record: LargeRecord) -> LargeRecord {
        guard record.block.isPooled else { return record }
        guard nodeLoad.shares(limits).hasRoom(forCache: record.count, used: 0, quota: 0) else {
            _ = nodeLoad.large.move(record, to: .slowOffers, now: now)
            return record
        }
        let tenant = tenant(of: record) ?? TenantSlot(0)
        return record.withBytes { LargeRecord(taking: share($0, tenant).block) }
    }

    /// The slice of a download is no record, and does not name its tenant.
    private func tenant(of record: LargeRecord) -> TenantSlot? {
        record.withBytes { bytes in
            Message.isRecord(RawSpan(_unsafeBytes: bytes))
                ? tenants.register(tenantOf: Message(record: bytes, tenant: TenantSlot(0))) : nil
        }
    }

    /// The tenants whose large publishes wait, because a slow link has a backlog of them.
    var tenantsBehindSlowLinks: [TenantSlot] {
        guard sendBuffer.offers.count > 0 else { return [] }
        var bytes: [TenantSlot: Int] = [:]
        for record in sendBuffer.offers.lateMessages {
            if let tenant = tenant(of: record) { bytes[tenant, default: 0] += record.count }
        }
        return bytes.filter { $0.value >= sendBuffer.lateBytesMax }.map(\.key)
    }

    /// Has `Worker.reviewLargeRecords` called no later than `deadline`.
    func reviewLargeRecords(by deadline: Instant) {
        guard deadline < largeReviewAt else { return }
        largeReviewAt = deadline
        _ = timers.schedule(at: deadline, token: 0, kind: TimerKind.largeRecords.rawValue)
    }
}
