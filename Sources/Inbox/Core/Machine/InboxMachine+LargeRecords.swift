import Base
import RangeAPI

/// Reads and pushes large messages without copying them.
extension InboxMachine {
    /// Reads a page of entries. See `LargeRead`.
    func read(
        _ index: Int32, _ page: EntryPage, byteCount: Int, _ purpose: PendingRead.Purpose,
        in pool: LargeMemory.Pool = .deliveries, _ output: MachineOutput
    ) -> UInt64 {
        guard page.largeBytes > 0, let key = page.keys.last,
            let parts = sessions[index].pointee.parts
        else { return read(index, page.keys, byteCount: byteCount, purpose, output) }
        let node = remoteReceiver(of: purpose, index)
        let large = LargeRead(
            recordBytes: page.largeBytes, otherKeys: page.keys.dropLast(), receiver: node)
        // `LargeMemory` bounds the large message, and small reads must not wait for it or its link.
        let smallBytes = node == nil ? max(byteCount - page.largeBytes, 0) : 0
        if let node { remoteReads.begin(for: node) }
        parts.session = index
        lastReadToken += 1
        reads[lastReadToken] = PendingRead(
            parts: parts, purpose: purpose, byteCount: smallBytes, large: large)
        readBytes += smallBytes
        output.readRecord(lastReadToken, key: key, size: large.valueBytesMax, in: pool, for: node)
        return lastReadToken
    }

    /// The other node to which the last entry of a read is pushed.
    private func remoteReceiver(of purpose: PendingRead.Purpose, _ index: Int32) -> NodeID? {
        var node: NodeID?
        if case .push = purpose {
            node = pusher(of: index)?.pointee.address.node
        } else if case .group(let entries) = purpose, let last = entries.last {
            node = sessions[index].pointee.leases?.holder(of: last.sequence)?.address.node
        }
        return node == options.home.node ? nil : node
    }

    /// Returns true if a session must wait before it reads a large message; see `RemoteReads`.
    @inline(never)
    func waitsForNode(_ index: Int32, _ pusher: UnsafeMutablePointer<SessionConnection>) -> Bool {
        let node = pusher.pointee.address.node
        guard !remoteReads.hasRoom(for: node), let parts = sessions[index].pointee.parts else {
            return false
        }
        pusher.pointee.push = .waitingToRead
        parts.session = index
        remoteReads.wait(parts, for: node)
        return true
    }

    @inline(never)
    func endRemoteRead(for node: NodeID, _ output: MachineOutput) {
        remoteReads.end(for: node)
        while let parts = remoteReads.next(for: node) { resumeRead(of: parts, output) }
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
    /// contain in the record's place, or nil if the entry must stay in its queue.
    @inline(__always)
    func attachIfLarge(_ record: UnsafeRawBufferPointer, to address: WorkerAddress)
        -> UnsafeRawBufferPointer?
    {
        guard record.count >= InboxLimits.sharedPushBytesMin else { return record }
        guard !isBehind(address.node, for: record) else { return nil }
        guard let large = share(record) else { return record }
        sendBuffer.attach(large, to: address, as: .push)
        return UnsafeRawBufferPointer(start: nil, count: 0)
    }

    /// Whether the record is large, and the node has too many others to fetch.
    @inline(never)
    func isBehind(_ node: NodeID, for record: UnsafeRawBufferPointer, isStored: Bool = true) -> Bool
    {
        record.count >= sendBuffer.attachedBytesMin
            && sendBuffer.offers.backlog(of: node)
                >= (isStored ? sendBuffer.pushedBytesMax : sendBuffer.lateBytesMax)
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
