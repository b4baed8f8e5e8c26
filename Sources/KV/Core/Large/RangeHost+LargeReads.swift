import Base

/// Reads large entries from the log, and large values for the machines: see `LargeReads`.
extension RangeHost {
    /// Returns false if the read of a value may begin.
    @inline(never)
    func delays(_ read: MachineRead, of replica: RangeReplica) -> Bool {
        guard read.recordTicket == 0, sendBuffer.large != nil else { return false }
        largeReads.add(.value(read), of: replica.descriptor.id, now: now)
        largeDue = .zero
        return true
    }

    func begin(_ read: LargeReads.Read) {
        guard let replica = replicaByID[read.range], let record = read.record else { return }
        switch read.source {
        case .entry(let place, let checksum):
            CoverageMark.largeEntryReread.reach()
            checkpointer.storePort?.readEntry(
                at: place, into: record, checksum: checksum, ticket: read.ticket)
        case .value(var request):
            request.recordTicket = read.ticket
            replica.reads.append(request)
            activate(replica)
        }
    }

    /// Handles the store's response to `StateStorePort.readEntry`.
    package func completeEntryRead(_ ticket: UInt64, isIntact: Bool) {
        guard let range = largeReads.finishEntry(ticket), let replica = replicaByID[range] else {
            return
        }
        if !isIntact {
            // The log may drop the entries of a replica that is being replaced or removed.
            guard replica.isFrozen else {
                exitProcess(because: "an entry of \(range.name) cannot be read back from the log")
            }
            _ = largeReads.take(ticket)
        }
        replica.queue.resume()
        activate(replica)
    }

    /// Gives a machine the value that it has requested with `readRecord`.
    @inline(never)
    func completeRecordRead(_ read: MachineRead, value: [UInt8]?, _ replica: RangeReplica) {
        let room = largeReads.take(read.recordTicket)?.record
        let record = value?.withUnsafeBytes { bytes -> LargeRecord in
            guard let room, bytes.count <= room.count else { return LargeRecord(copying: bytes) }
            room.mutableBytes.copyMemory(from: bytes)
            return bytes.count == room.count ? room : room.part(0..<bytes.count)
        }
        replica.machine.completeRecordRead(read.token, record: record, output: output)
    }
}
