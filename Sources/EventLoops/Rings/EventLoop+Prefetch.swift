/// Loads the state of a batch of connections into the CPU's cache, before the first is served.
///
/// Among thousands of connections, each one's state has left the cache since its last packet. It
/// is a chain of pointers, so serving them in turn would wait for one load at a time. These loops
/// do nothing else, so that the processor overlaps the loads of many connections.
extension EventLoop {
    /// For the connections in the ring's first `count` slots, which have been read.
    func prefetchForInput(_ ring: SocketRing, count: Int) {
        let tls = tls
        withUnsafeTemporaryAllocation(of: Int32.self, capacity: SocketRing.slotCount) { slots in
            var slotCount = 0
            for position in 0..<count {
                guard let record = table.find(ring[position]) else { continue }
                if record.pointee.stage == .sealed {
                    tls.prefetchKeys(record.pointee.stageSlot, forOutput: false)
                }
                guard record.pointee.slot >= 0 else { continue }
                slots[slotCount] = record.pointee.slot
                slotCount += 1
            }
            handler?.prefetch(slots: UnsafeBufferPointer(rebasing: slots[..<slotCount]))
        }
    }

    /// For the connections at these positions of `dirty`.
    func prefetchForOutput(_ positions: Range<Int>) {
        let tls = tls
        for position in positions {
            guard let record = table.find(dirty[position]), record.pointee.stage == .sealed
            else { continue }
            tls.prefetchKeys(record.pointee.stageSlot, forOutput: true)
        }
    }
}
