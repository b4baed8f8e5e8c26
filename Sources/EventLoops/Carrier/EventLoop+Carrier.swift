import Base
import CLinux

/// A loop's side of a `Carrier`.
extension EventLoop {
    /// Whether the carrier runs this turn.
    package var isCarried: Bool { state.pointee.carried.isActive }

    /// How often the loop has gone to the carrier or returned from it.
    package var carrierChanges: UInt64 { state.pointee.carried.changes }

    /// The CPU time of the loop's own thread, plus the length of its turns on the carrier.
    package var busyNanoseconds: UInt64 {
        apus_cpu_time(threadClock) &+ state.pointee.carried.nanoseconds
    }

    /// Leaves the loop to the carrier. Returns when the carrier has released it.
    @inline(never)
    func handOver() {
        guard handle.custody.handOver() else { return }
        handle.wake(isUrgent: true)
        handle.custody.awaitRelease()
        // The mail of the last moment has woken only the carrier.
        wantsTurn = true
    }

    func setCarried(_ isCarried: Bool) {
        state.pointee.carried.isActive = isCarried
        state.pointee.carried.changes += 1
    }

    /// Runs a turn on the carrier. Returns whether the cluster loop has new mail, for which it has
    /// not been woken.
    func runCarriedTurn(hasPolled: Bool) -> Bool {
        readClocks()
        work(hasPolled: hasPolled)
        state.pointee.carried.nanoseconds &+= turnLast
        return exchange(&state.pointee.carried.hasMailedClusterLoop, with: false)
    }
}

/// What a loop knows about its `Carrier`.
struct CarriedState {
    var isActive = false
    /// The carrier wakes the cluster loop after all workers, so that one write serves them all.
    var hasMailedClusterLoop = false
    var changes: UInt64 = 0
    /// The total length of the turns on the carrier.
    var nanoseconds: UInt64 = 0
}
