import Base
import Foundation

/// Ends a node that its cluster has removed, or that has left it before: nobody will speak to it,
/// and its data counts no more.
enum Removal {
    private static let hasBegun = AtomicCells(count: 1)

    static func end(_ directory: String, _ log: ProcessLog) {
        guard hasBegun.add(0, 1) == 0 else { return }
        log.write(
            .error,
            "this node is no longer a member of its cluster; its data remains in \(directory). To "
                + "join again, start with an empty data directory")
        log.flush()
        _exit(ServeExit.machine.rawValue)
    }
}
