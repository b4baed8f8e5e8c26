import Base
import RangeAPI

/// Reads and pushes large messages without copying them.
extension InboxMachine {
    /// Reads a page of entries. See `LargeRead`.
    func read(
        _ index: Int32, _ page: EntryPage, byteCount: Int, _ purpose: PendingRead.Purpose,
        _ output: MachineOutput
    ) -> UInt64 {
        guard page.largeBytes > 0, let key = page.keys.last,
            let parts = sessions[index].pointee.parts
        else { return read(index, page.keys, byteCount: byteCount, purpose, output) }
        let large = LargeRead(recordBytes: page.largeBytes, otherKeys: page.keys.dropLast())
        // `LargeMemory` bounds the large message, and small reads must not wait for it.
        let smallBytes = max(byteCount - page.largeBytes, 0)
        parts.session = index
        lastReadToken += 1
        reads[lastReadToken] = PendingRead(
            parts: parts, purpose: purpose, byteCount: smallBytes, large: large)
        readBytes += smallBytes
        output.readRecord(lastReadToken, key: key, size: large.valueBytesMax)
        return lastReadToken
    }

    package func completeRecordRead(_ token: UInt64, record: LargeRecord?, output: MachineOutput) {
        guard let large = reads[token]?.large else { return }
        if let record { large.take(record) }
        guard large.otherKeys.isEmpty else { return output.read(token, keys: large.otherKeys) }
        completeRead(token, values: [], output: output)
    }
}

extension MachineOutput {
    /// Attaches a large record to the next frame for `address`. Returns what that frame must
    /// contain in the record's place.
    @inline(__always)
    func attachIfLarge(_ record: UnsafeRawBufferPointer, to address: WorkerAddress)
        -> UnsafeRawBufferPointer
    {
        guard record.count >= InboxLimits.sharedPushBytesMin, let large = share(record) else {
            return record
        }
        sendBuffer.attach(large, to: address)
        return UnsafeRawBufferPointer(start: nil, count: 0)
    }

    /// Nil if the record is to be copied into its frames.
    @inline(never)
    func share(_ record: UnsafeRawBufferPointer) -> LargeRecord? {
        guard record.count >= sendBuffer.attachedBytesMin else { return nil }
        if let slice = entry?.slice(record) { return slice }
        // QoS 0 bypasses the log.
        let copy = sendBuffer.large?.allocateAdmitted(record.count, in: .deliveries)
        copy?.mutableBytes.copyMemory(from: record)
        return copy
    }
}
