import Base

/// Reads and sends through the `SocketRing`.
extension EventLoop {
    /// Handles events in the kernel's order, but first reads the sockets of a whole batch.
    func handleEvents(_ count: Int, through ring: SocketRing) {
        for start in stride(from: 0, to: count, by: SocketRing.slotCount) {
            let slots = 0..<min(count - start, SocketRing.slotCount)
            for slot in slots { prepareRead(poller.event(at: start + slot), ring, slot) }
            ring.run()
            prefetchForInput(ring, count: slots.count)
            for slot in slots {
                let event = poller.event(at: start + slot)
                guard ring[slot] != .none, case .ready(let id, _, let write, _) = event else {
                    handle(event)
                    continue
                }
                if write { handleReadiness(id, read: false, write: true, ended: false) }
                completeRead(id, ring.buffer(slot), result: ring.result(slot))
            }
        }
    }

    /// Leaves every unusual connection to `handleReadiness`.
    @inline(__always)
    private func prepareRead(_ event: PollEvent, _ ring: SocketRing, _ slot: Int) {
        ring[slot] = .none
        guard case .ready(let id, true, _, false) = event, let record = table.find(id),
            record.pointee.flags.isDisjoint(
                with: [.closing, .paused, .needsRedelivery, .busy, .readable, .hungUp]),
            record.pointee.stage != .connecting, record.pointee.largePacketSize == 0,
            Int(record.pointee.pendingCount) <= SocketRing.headroom, !isReadEveryTurn(record)
        else { return }
        ring[slot] = id
        ring.receive(record.pointee.descriptor, slot: slot)
    }

    /// An earlier event of the batch may have paused or closed the connection.
    @inline(__always)
    private func completeRead(_ id: ConnectionID, _ bytes: UnsafeMutableRawPointer, result: Int) {
        guard let record = table.find(id), Int32(-result) != System.again else { return }
        guard result > 0 else {
            // A socket returns its error only once. The next read finds an EOF.
            if result < 0 { recordSocketFailure(id.index, Int32(-result)) }
            return handleReadiness(id, read: true, write: false, ended: true)
        }
        counters.reads += 1
        counters.bytesIn += UInt64(result)
        if record.pointee.flags.contains(.closing) { return }
        deliverBatched(id.index, bytes, result)
        guard result == SocketRing.readSize else { return }
        record.pointee.flags.insert(.readable)
        enlistBusy(id.index)
    }

    /// Sends the output of the connections in the first `count` slots. What the kernel does not
    /// take at once is left to `flushNow`.
    func send(_ count: Int, through ring: SocketRing) {
        // No handler runs between the first request and `run`, so no block can be freed.
        for slot in 0..<count {
            guard let record = table.find(ring[slot]) else { continue }
            ring.send(record.pointee.descriptor, slot: slot) { collect(record, into: $0) }
        }
        ring.run()
        for slot in 0..<count where table.find(ring[slot]) != nil {
            flushNow(ring[slot].index, budget: options.writeMax, after: ring.result(slot))
        }
    }
}
