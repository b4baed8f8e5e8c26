import Base
import CLinux

/// How many files and sockets the process may have open.
package enum DescriptorLimit {
    /// The highest limit worth requesting. Apus's tables cannot use more descriptors, and the
    /// kernel's own limit is not much higher.
    static let wanted: UInt64 = 1 << 24

    /// The number of entries (8 bytes each) to preallocate in the kernel's descriptor table. If the
    /// table doubles while several threads are running, the thread that opens the connection stalls
    /// for 10 to 15 ms.
    static let reserved: UInt64 = 1 << 18

    /// The current soft limit.
    package static var current: UInt64 { apus_descriptor_limit() }

    /// Raises the soft limit as far as the hard limit allows. Returns the resulting limit.
    package static func raise() -> UInt64 {
        let goal = min(apus_descriptor_hard_limit(), wanted)
        if goal > current { _ = apus_set_descriptor_limit(goal) }
        let limit = current
        // A failure is harmless, apart from the stalls described at `reserved`.
        _ = apus_reserve_descriptors(min(limit, reserved))
        return limit
    }
}
