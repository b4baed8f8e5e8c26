/// A loop's memory usage in bytes, by category. It is computed on demand from the sizes that the
/// loop's tables report.
package struct LoopMemory: Sendable, Equatable {
    /// Connection records, used or free, and the state of incoming and outgoing connections that
    /// are still being set up. It includes an estimate of their TLS state.
    package var connections = 0
    package var timers = 0
    /// Pooled blocks held by input, output and mail, plus the output segment records.
    package var blocksUsed = 0
    /// Pooled blocks kept for reuse.
    package var blocksKept = 0
    /// The total size of the receive buffers that the kernel may write to.
    package var receiveBuffers = 0
}

extension EventLoop {
    /// Cheap to compute: it adds a few counters and iterates over nothing.
    package var memory: LoopMemory {
        var memory = LoopMemory()
        memory.connections =
            table.byteCount + state.pointee.arrivals.byteCount
            + state.pointee.pendingTLSConnects.byteCount + tlsCounters.byteCount
        memory.timers = state.pointee.timers.byteCount
        memory.blocksUsed = pool.bytesInUse - mailbox.sentBalance + state.pointee.segments.byteCount
        memory.blocksKept = pool.bytesKept
        memory.receiveBuffers = options.readSize + (poller.ring == nil ? 0 : SocketRing.bufferBytes)
        return memory
    }
}
