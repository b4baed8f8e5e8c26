import Base
import EventLoops
import Glibc

/// Restarts the node with `execv` after the cluster has fenced it, because it was stalled or
/// partitioned for so long that other nodes took over its sessions.
///
/// The PID is kept, so a supervisor sees no exit. The node's connections close, and clients
/// reconnect and resume their sessions on whichever node now has them.
///
/// ```
///   serving --begin--> over: the process restarts
///      +-----prevent--> ending --begin--> over: the process exits immediately
/// ```
enum SelfRestart {
    private static let serving: UInt64 = 0
    private static let ending: UInt64 = 1
    private static let over: UInt64 = 2
    /// The current state: one of the three values above. It never moves backwards.
    private static let course = AtomicCells(count: 1)

    /// Disables restarts because the process is shutting down. Returns false if a restart has
    /// already begun.
    static func prevent() -> Bool {
        var known = serving
        return course.exchange(0, expected: &known, desired: ending)
    }

    /// Restarts the process. Idempotent, because every loop calls it each time it learns that the
    /// node was fenced.
    static func begin(_ log: ProcessLog, _ reason: String) {
        var known = serving
        while !course.exchange(0, expected: &known, desired: over) {
            if known == over { return }
        }
        if known == ending {
            log.write(.notice, "stopped: the cluster declared this node dead")
            log.flush()
            // Use `_exit`: other threads are still running, and exit handlers could destroy state
            // that they use.
            _exit(0)
        }
        log.write(.warning, "\(reason): restarting")
        log.flush()
        releaseDescriptors()
        MainThread.adoptSettings()
        var arguments = CommandLine.arguments.map { strdup($0) } + [nil]
        _ = execv("/proc/self/exe", &arguments)
        log.write(.error, "cannot restart: \(String(cString: strerror(errno)))")
        log.flush()
        exit(ServeExit.machine.rawValue)
    }

    /// Marks all descriptors close-on-exec. Otherwise ports that were not opened by the event loops
    /// would stay bound.
    private static func releaseDescriptors() {
        for descriptor in descriptors { _ = fcntl(descriptor, F_SETFD, FD_CLOEXEC) }
    }

    /// After a restart, closes what other threads opened between `releaseDescriptors` and `execv`.
    /// libcurl connects without close-on-exec, and such a socket would stay open forever. Call it
    /// before the process opens a file or starts a thread.
    static func closeInheritedDescriptors() {
        guard MainThread.hasExecutedItself(program: CommandLine.arguments[0]) else { return }
        // A descriptor with close-on-exec is not inherited: a library has opened it while loading.
        for descriptor in descriptors where fcntl(descriptor, F_GETFD) == 0 { close(descriptor) }
    }

    /// The open descriptors, without the standard streams.
    private static var descriptors: [Int32] {
        let names = (try? Directory.names(in: "/proc/self/fd")) ?? []
        return names.compactMap { Int32($0) }.filter { $0 > STDERR_FILENO }
    }
}
