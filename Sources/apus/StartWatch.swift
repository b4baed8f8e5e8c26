import Base
import EventLoops
import Glibc

/// Handles signals and systemd's start timeout during startup, when a node may wait a long time for
/// the other nodes of its cluster. A reload is deferred until the node is serving.
final class StartWatch: Sendable {
    private static let interval = Duration.milliseconds(100)
    /// How often systemd is notified that startup continues, and by how much its timeout is
    /// extended.
    private static let statusInterval = Duration.seconds(2)
    private static let timeoutExtension = Duration.seconds(60)

    private let isOver = AtomicCells(count: 1)
    private let gate = Latch()

    /// `obstacle` returns what the node is waiting for, or an empty string if that is unknown.
    init(_ log: ProcessLog, _ systemd: SystemdLink, obstacle: @escaping @Sendable () -> String) {
        let hasStarted = DetachedThread.start(name: "start") { [self] in
            run(log, systemd, obstacle)
            gate.open()
        }
        if !hasStarted { gate.open() }
    }

    private func run(_ log: ProcessLog, _ systemd: SystemdLink, _ obstacle: () -> String) {
        var wantsReload = false
        var hasSentStatus = false
        var nextStatus = Clocks.boot + Self.statusInterval
        while isOver.load(0) == 0 {
            switch ProcessSignal.next(within: Self.interval) {
            case nil: break
            case .reload: wantsReload = true
            case .terminate where isOver.load(0) != 0:
                // The node has begun to serve during this wait, so the next handler must drain it.
                _ = kill(getpid(), SIGTERM)
            case .terminate:
                log.write(.notice, "stopped during startup")
                log.flush()
                // Use `_exit`: other threads are still running, and exit handlers could destroy
                // state that they use.
                _exit(0)
            }
            guard Clocks.boot >= nextStatus else { continue }
            nextStatus = Clocks.boot + Self.statusInterval
            let status = obstacle()
            systemd.starting(status.isEmpty ? "starting" : status, for: Self.timeoutExtension)
            hasSentStatus = true
        }
        if hasSentStatus { systemd.clearStatus() }
        // The files were read before the wait. Raise SIGHUP again, so that the next signal handler
        // reloads them.
        if wantsReload { _ = kill(getpid(), SIGHUP) }
    }

    /// Stops handling signals, and waits for the thread to finish.
    func end() {
        _ = isOver.add(0, 1)
        gate.wait()
    }
}
