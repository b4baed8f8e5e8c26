import Admin
import Base

/// The memory of the `TrafficBaseline`s that one request holds, until it is released.
///
/// The requests of a process share `sharedBytesMax`. The first `freeBytes` of each do not count, so
/// that the requests of a large tenant never refuse those of a small one.
final class BaselineMemory {
    /// Enough for eight million connections.
    private static let sharedBytesMax = 64 << 20
    private static let freeBytes = 128 << 10
    private static let sharedBytes = Guarded(0)

    private var bytes = 0

    deinit {
        let charged = max(bytes - Self.freeBytes, 0)
        Self.sharedBytes.withLock { $0 -= charged }
    }

    func take(_ count: Int) throws(Problem) {
        let charge = max(bytes + count - Self.freeBytes, 0) - max(bytes - Self.freeBytes, 0)
        bytes += count
        let total = Self.sharedBytes.withLock { shared in
            shared += charge
            return shared
        }
        if charge > 0, total > Self.sharedBytesMax { throw .busy }
    }
}
