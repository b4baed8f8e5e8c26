import Base
import KV
import Policy

/// Charges large messages to `LargeMemory`, and passes them on by reference.
extension WorkerServices {
    /// Gives a large message its record, which all ranges and workers then share. Call it where a
    /// message enters the worker.
    @inline(__always)
    func chargeIfLarge(_ message: inout Message) {
        if message.payload.count >= WorkerLimits.sharedPayloadMin { charge(&message) }
    }

    @inline(never)
    private func charge(_ message: inout Message) {
        guard message.payload.count >= largeBytesMin, !message.hasRecord else { return }
        message.encode(into: nodeLoad.large.allocateAdmitted(message.recordSize, in: .uploads))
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
        sendBuffer.attach(LargeRecord(sharing: message.record()), to: address)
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

    /// The offers whose receivers have begun to ask for them. One that takes long is copied for its
    /// tenant, so that a slow link holds no pool. Bounded by the tenants' spare memory.
    struct SlowOffers {
        fileprivate struct Offer {
            let node: NodeID
            let askedAt: Instant
            var copy: LargeRecord?
            /// Set if the copy is of a publisher's record, and not of a stored one.
            var publisher: TenantSlot?
        }

        /// A quick link has fetched a record by then.
        fileprivate static var patience: Duration { .milliseconds(150) }

        fileprivate var offers: [UInt64: Offer] = [:]

        var count: Int { offers.count }

        mutating func removeAll(for isEnded: (NodeID) -> Bool) {
            for (number, offer) in offers where isEnded(offer.node) { offers[number] = nil }
        }
    }

    /// Responds to a receiver that wants a part of an offered record, or has all of it.
    func serve(_ wanted: LargeWanted, to receiver: WorkerAddress) {
        let (era, number) = (wanted.name.era, wanted.name.number)
        let known = era == epoch.rawValue ? slowOffers.offers[number] : nil
        let offered = sendBuffer.offers.record(era: era, number: number, for: receiver)
        let record = offered ?? (known?.node == receiver.node ? known?.copy : nil)
        if let record, wanted.offset >= record.count {
            slowOffers.offers[number] = nil
            return sendBuffer.offers.remove(number)
        }
        if let offered, let known {
            if now >= known.askedAt + SlowOffers.patience { copyForTenant(offered, number) }
        } else if offered != nil {
            slowOffers.offers[number] = SlowOffers.Offer(node: receiver.node, askedAt: now)
        }
        let isLocal = receiver.node == address.node
        wanted.respond(with: record, to: receiver, isLocal: isLocal, sendBuffer)
    }

    private func copyForTenant(_ record: LargeRecord, _ number: UInt64) {
        guard nodeLoad.shares(limits).hasRoom(forCache: record.count, used: 0, quota: 0) else {
            return
        }
        record.withBytes { bytes in
            // The slice of a download is no record, and does not name its tenant.
            let tenant =
                Message.isRecord(RawSpan(_unsafeBytes: bytes))
                ? tenants.register(tenantOf: Message(record: bytes, tenant: TenantSlot(0))) : nil
            slowOffers.offers[number]?.copy = LargeRecord(
                taking: share(bytes, tenant ?? TenantSlot(0)).block)
            if record.count == record.block.count { slowOffers.offers[number]?.publisher = tenant }
        }
        sendBuffer.offers.remove(number)
    }

    /// The tenants whose large publishes wait, because a slow link has a backlog of them.
    var tenantsBehindSlowLinks: [TenantSlot] {
        guard slowOffers.count > 0 else { return [] }
        var bytes: [TenantSlot: Int] = [:]
        for offer in slowOffers.offers.values {
            if let tenant = offer.publisher { bytes[tenant, default: 0] += offer.copy?.count ?? 0 }
        }
        let most = nodeLoad.large.limit(of: .uploads) / host.workers
        return bytes.filter { $0.value >= most }.map(\.key)
    }

    /// Has `Worker.reviewLargeRecords` called no later than `deadline`.
    func reviewLargeRecords(by deadline: Instant) {
        guard deadline < largeReviewAt else { return }
        largeReviewAt = deadline
        _ = timers.schedule(at: deadline, token: 0, kind: TimerKind.largeRecords.rawValue)
    }
}
