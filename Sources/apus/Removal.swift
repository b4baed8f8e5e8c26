import Base
import Glibc

/// Exits a node that was removed from its cluster or has already left it. No other node will talk
/// to it.
enum Removal {
    private static let hasBegun = AtomicCells(count: 1)

    static func end(_ directory: String, _ log: ProcessLog) {
        guard hasBegun.add(0, 1) == 0 else { return }
        log.write(
            .error,
            "this node is no longer a member of its cluster; its data remains in \(directory). "
                + "Keep it until the other nodes are ready and have your data. To join again, "
                + "start with a new data directory")
        log.flush()
        _exit(ServeExit.removed.rawValue)
    }
}
