import Base
import CLinux

/// Lets a loop write to a file without waiting for the disk. It has its own io_uring instance, and
/// wakes the loop when the write completes.
///
/// Owned by one loop, and by the thread that stops the node once that loop has exited. At most one
/// write is in flight.
package final class WriteRing {
    private let ring: UnsafeMutablePointer<io_uring>
    /// Set when a submission has failed. Its entry is still queued, so no other may follow it.
    private var isBroken = false

    /// Fails if the kernel does not allow io_uring.
    package init?(waking handle: LoopHandle) {
        let ring = UnsafeMutablePointer<io_uring>.allocate(capacity: 1)
        guard apus_write_ring_open(ring, handle.wakeDescriptor) == 0 else {
            ring.deallocate()
            return nil
        }
        self.ring = ring
    }

    deinit {
        apus_write_ring_close(ring)
        ring.deallocate()
    }

    /// Whether `start` can succeed.
    package var isUsable: Bool { !isBroken }

    /// Starts a write. Returns false if the kernel did not accept it.
    package func start(_ write: DirectWrite) -> Bool {
        if isBroken { return false }
        let code = apus_write_ring_start(
            ring, write.descriptor, write.bytes.baseAddress, UInt32(write.bytes.count),
            Int64(write.offset))
        isBroken = code < 0
        return !isBroken
    }

    /// The number of bytes written or a negated errno, or nil while the write is in flight. Never
    /// set `waiting` on a loop.
    package func takeResult(waiting: Bool = false) -> Int32? {
        var result: Int32 = 0
        return apus_write_ring_take(ring, waiting, &result) ? result : nil
    }
}
