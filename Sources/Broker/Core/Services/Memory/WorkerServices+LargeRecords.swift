import Base
import KV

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

    /// Has `Worker.reviewLargeRecords` called no later than `deadline`.
    func reviewLargeRecords(by deadline: Instant) {
        guard deadline < largeReviewAt else { return }
        largeReviewAt = deadline
        _ = timers.schedule(at: deadline, token: 0, kind: TimerKind.largeRecords.rawValue)
    }
}
