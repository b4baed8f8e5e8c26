import Base

/// Lets a loop write to a file without waiting for the disk. The loop has a turn when the write
/// completes.
///
/// The write goes through the io_uring of the thread that runs the loop's turn, which is a worker's
/// during a `TurnLoan`. A worker leaves it to a kernel thread, so no state of the disk can block
/// the worker. No loop exits before its write has completed.
///
/// Owned by one loop, and by the thread that stops the node once all loops have exited. At most one
/// write is in flight.
package final class WriteRing {
    private static let completedFlag: UInt64 = 1 << 32

    /// The loop's handler owns this object while it starts writes.
    private unowned(unsafe) let loop: EventLoop
    let owner: WorkerIndex
    /// 0, or `completedFlag` and the result. The thread that submitted the write stores it.
    private let result = AtomicCells(count: 1)

    /// Fails if the loop does not use io_uring.
    package init?(_ loop: EventLoop) {
        guard loop.pollerKind == .uring else { return nil }
        self.loop = loop
        owner = loop.worker
    }

    /// Starts a write at the end of this turn, after the sockets have been flushed.
    package func start(_ write: DirectWrite) {
        let runner = loop.shared.pointee.borrower ?? loop
        runner.shared.pointee.writing = self
        runner.shared.pointee.unsubmitted = write
        runner.shared.pointee.isDue = true
    }

    /// Sets whether the loop's next sleep lasts for two events, such as the end of the write and a
    /// response that must accompany it. The loop's next deadline bounds the sleep.
    package func shareWakeUp(_ shares: Bool) {
        loop.shared.pointee.sharesWakeUp =
            shares && loop.options.sharesWakeUps && loop.shared.pointee.writing != nil
    }

    /// Stores the result of the write.
    package func complete(_ code: Int32) {
        result.publish(0, Self.completedFlag | UInt64(UInt32(bitPattern: code)))
    }

    /// The number of bytes written or a negated errno, or nil while the write is in flight.
    package func takeResult() -> Int32? {
        let word = result.acquire(0)
        guard word != 0 else { return nil }
        result.publish(0, 0)
        return Int32(truncatingIfNeeded: word)
    }
}
