import Base
import EventLoops
import Foundation

/// Begins another life of the node in the place of this one, which the cluster has ended: it was
/// held up or cut off for so long that others have its sessions now.
///
/// The process becomes a new one under the same number, so whoever watches it sees no end. Its
/// connections close, and clients come back to find their sessions where they are.
///
/// ```
///  serving --begin--> over: another life
///     +-----prevent--> ending --begin--> over: the process ends at once
/// ```
enum SelfRestart {
    private static let serving: UInt64 = 0
    private static let ending: UInt64 = 1
    private static let over: UInt64 = 2
    /// One of the three; goes forward only.
    private static let course = AtomicCells(count: 1)

    /// The process was told to end: no other life follows. False if one begins already.
    static func prevent() -> Bool {
        var known = serving
        return course.exchange(0, expected: &known, desired: ending)
    }

    /// Called by every loop, as often as it hears that this life is over.
    static func begin(_ log: ProcessLog, _ reason: String) {
        var known = serving
        while !course.exchange(0, expected: &known, desired: over) {
            if known == over { return }
        }
        if known == ending {
            log.write(.notice, "stopped: the cluster declared this node dead")
            log.flush()
            // Other threads are at work: nothing that they use may be taken down under them.
            _exit(0)
        }
        log.write(.warning, "\(reason): restarting")
        log.flush()
        releaseDescriptors()
        MainThread.resemble()
        var arguments = CommandLine.arguments.map { strdup($0) } + [nil]
        _ = execv("/proc/self/exe", &arguments)
        log.write(.error, "cannot restart: \(String(cString: strerror(errno)))")
        log.flush()
        exit(ServeExit.machine.rawValue)
    }

    /// Ports that others than our loops have opened would stay taken.
    private static func releaseDescriptors() {
        let names = (try? FileManager.default.contentsOfDirectory(atPath: "/proc/self/fd")) ?? []
        for descriptor in names.compactMap({ Int32($0) }) where descriptor > 2 {
            _ = fcntl(descriptor, F_SETFD, FD_CLOEXEC)
        }
    }
}
