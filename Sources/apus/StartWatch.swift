import Base
import EventLoops
import Foundation

/// Handles signals and systemd's start timeout while a node starts: it may wait a long time for the
/// other nodes of its cluster. A reload waits until the node serves.
final class StartWatch: Sendable {
    private static let interval = Duration.milliseconds(100)
    /// How often systemd hears that the start goes on, and how much time it is asked for.
    private static let statusInterval = Duration.seconds(2)
    private static let timeoutExtension = Duration.seconds(60)

    private let isOver = AtomicCells(count: 1)
    private let gate = Latch()

    /// `obstacle` says what the node waits for; empty if that is not known.
    init(_ log: ProcessLog, _ systemd: SystemdLink, obstacle: @escaping @Sendable () -> String) {
        let thread = Thread { [self] in
            run(log, systemd, obstacle)
            gate.open()
        }
        thread.name = "start"
        thread.start()
    }

    private func run(_ log: ProcessLog, _ systemd: SystemdLink, _ obstacle: () -> String) {
        var wantsReload = false
        var hasSentStatus = false
        var nextStatus = Clocks.boot + Self.statusInterval
        while isOver.load(0) == 0 {
            switch ProcessSignal.next(within: Self.interval) {
            case nil: break
            case .reload: wantsReload = true
            case .terminate:
                log.write(.notice, "stopped during startup")
                log.flush()
                // Other threads are at work: nothing that they use may be taken down under them.
                _exit(0)
            }
            guard Clocks.boot >= nextStatus else { continue }
            nextStatus = Clocks.boot + Self.statusInterval
            let status = obstacle()
            systemd.starting(status.isEmpty ? "starting" : status, for: Self.timeoutExtension)
            hasSentStatus = true
        }
        if hasSentStatus { systemd.clearStatus() }
        // Files were read before the wait: whoever takes signals from now on reads them again.
        if wantsReload { _ = kill(getpid(), SIGHUP) }
    }

    /// From now on signals are for others.
    func end() {
        _ = isOver.add(0, 1)
        gate.wait()
    }
}
