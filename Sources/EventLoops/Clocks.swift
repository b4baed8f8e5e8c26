import Base
import CLinux

/// The system clocks. Only Shell code may read them.
package enum Clocks {
    package static var boot: Instant { EventLoop.clock }
    package static var wall: WallTime { System.wallTime }

    package static var reading: ClockRecord.Reading {
        // The status comes first: a time service sets the clock before it calls it synchronized.
        let isSynchronized = System.isClockSynchronized
        return ClockRecord.Reading(
            boot: bootID, now: boot, wallTime: wall, isSynchronized: isSynchronized)
    }

    private static let bootID: UInt64 = {
        let text = try? OpenFile("/proc/sys/kernel/random/boot_id", for: .reading).read(64, at: 0)
        return text?.withUnsafeBytes { BucketHash.hash($0) } ?? 0
    }()
}
