import Glibc
import Synchronization

/// Lets Ctrl-C end a measurement early, so that it prints its results. A second one ends the
/// program.
package enum Interruption {
    private static let isEnabled = Atomic(false)
    private static let flag = Atomic(false)

    package static var hasOccurred: Bool { flag.load(ordering: .relaxed) }

    /// For a command that prints results.
    package static func enable() { isEnabled.store(true, ordering: .relaxed) }

    /// Call it when there begin to be results.
    static func expect() {
        guard isEnabled.load(ordering: .relaxed) else { return }
        for number in [SIGINT, SIGTERM] {
            signal(number) { number in
                Interruption.flag.store(true, ordering: .relaxed)
                signal(number, SIG_DFL)
            }
        }
    }
}
