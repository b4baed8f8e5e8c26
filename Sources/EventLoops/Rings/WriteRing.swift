import Base
import CLinux

/// Lets a loop write to a file without waiting for the disk. The loop has a turn when the write
/// completes.
///
/// A file system may wait for its journal while it accepts a write. A `Carrier` therefore leaves
/// the write to a kernel thread, so that no state of the disk can block the workers. No loop exits
/// before its write has completed.
///
/// Owned by one loop, and by the thread that stops the node once all loops have exited. At most one
/// write is in flight.
package final class WriteRing {
    /// The loop's handler owns this object while it starts writes.
    private unowned(unsafe) let loop: EventLoop
    /// An `apus_uring`, which no signature may name: see `SocketRing`.
    private let ring: UnsafeMutableRawPointer
    private var unsubmitted: DirectWrite?
    private var result: Int32?
    /// Readable once the write has completed.
    let descriptor: Int32

    /// Fails if the loop does not use io_uring, or if the kernel refuses another ring.
    package init?(_ loop: EventLoop) {
        var uring = apus_uring()
        guard loop.pollerKind == .uring, apus_uring_open(&uring, 1) == 0 else { return nil }
        guard loop.poller.watchWrites(ring: uring.ring.ring_fd) else {
            apus_uring_close(&uring)
            return nil
        }
        self.loop = loop
        descriptor = uring.ring.ring_fd
        ring = .allocate(byteCount: MemoryLayout.size(ofValue: uring), alignment: 16)
        ring.storeBytes(of: uring, as: apus_uring.self)
    }

    deinit {
        apus_uring_close(ring.assumingMemoryBound(to: apus_uring.self))
        ring.deallocate()
    }

    /// Starts a write at the end of this turn, after the sockets have been flushed.
    package func start(_ write: DirectWrite) {
        unsubmitted = write
        loop.state.pointee.pendingWrite = self
    }

    /// Stores the result of the write.
    package func complete(_ code: Int32) { result = code }

    /// The number of bytes written or a negated errno, or nil while the write is in flight.
    package func takeResult() -> Int32? { result.take() }

    // MARK: The loop

    /// Does nothing if the write has been submitted.
    func submit(onKernelThread: Bool) {
        guard let write = unsubmitted.take() else { return }
        let code = apus_uring_write(
            ring.assumingMemoryBound(to: apus_uring.self), write.descriptor,
            write.bytes.baseAddress, UInt32(write.bytes.count), Int64(write.offset), onKernelThread)
        if code < 0 { exitProcess(because: "io_uring_enter: \(System.describe(-code))") }
    }

    var hasCompleted: Bool {
        apus_uring_has_completion(ring.assumingMemoryBound(to: apus_uring.self))
    }

    /// Returns when the write has completed or the time has passed, and possibly earlier.
    func wait(_ nanoseconds: Int64) {
        apus_uring_wait(ring.assumingMemoryBound(to: apus_uring.self), nanoseconds)
    }

    /// Makes the result available to `takeResult`. Returns false while the write is in flight.
    func collect() -> Bool {
        guard hasCompleted else { return false }
        complete(apus_uring_take_result(ring.assumingMemoryBound(to: apus_uring.self)))
        return true
    }
}
