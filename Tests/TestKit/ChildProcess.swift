import Foundation
import Glibc

/// A program that a test starts, observes and stops.
///
/// Every wait has a timeout. The process is killed when this object is deinitialized, whatever the
/// test does. Servers should listen on port 0 and report the assigned port in their output or in a
/// file.
///
/// Each instance uses two threads: one reads the output, and one waits for the exit. Foundation's
/// `Process` is not used because closing a pipe that it watches races with its event loop, which
/// crashes the test program once in a few hundred starts.
package final class ChildProcess {
    package let pid: Int32
    private let state: State
    /// Output beyond this size is dropped, so that a runaway child cannot exhaust the test's
    /// memory.
    fileprivate static let outputBytesMax = 16 << 20

    /// The path of one of our programs, which is in the same directory as the test executable.
    package static func builtProgram(_ name: String) -> String {
        URL(fileURLWithPath: CommandLine.arguments[0]).deletingLastPathComponent()
            .appendingPathComponent(name).path
    }

    /// Starts the program; standard output and standard error are collected together.
    package init(
        path: String, arguments: [String] = [], environment: [String: String] = [:]
    ) throws {
        let whole = ProcessInfo.processInfo.environment.merging(environment) { $1 }
        var ends: [Int32] = [-1, -1]
        // Use a socket pair instead of a pipe, because it is created with close-on-exec already set
        // and so cannot leak into other children.
        let kind = Int32(SOCK_STREAM.rawValue) | Int32(SOCK_CLOEXEC.rawValue)
        guard socketpair(AF_UNIX, kind, 0, &ends) == 0 else {
            throw ChildProcessError(call: "socketpair", code: errno)
        }
        defer { close(ends[1]) }
        do {
            pid = try Spawn.run(
                path, arguments, whole.map { "\($0)=\($1)" }, output: ends[1])
        } catch {
            close(ends[0])
            throw error
        }
        let state = State()
        self.state = state
        let (pid, output) = (pid, ends[0])
        Thread.detachNewThread { state.read(output) }
        Thread.detachNewThread { state.awaitExit(of: pid) }
    }

    deinit { send(signal: SIGKILL) }

    package var isRunning: Bool { state.condition.withLock { state.status == nil } }

    /// Everything printed so far.
    package var output: String {
        state.condition.withLock { String(decoding: state.collected, as: UTF8.self) }
    }

    /// Sends a signal. Does nothing once the process has been reaped, because its PID may have been
    /// reused.
    package func send(signal: Int32) {
        state.condition.withLock {
            if !state.isReaped { Glibc.kill(pid, signal) }
        }
    }

    /// Returns the exit status, or nil if the process is still running after `span`. A negative
    /// status is the signal that killed the process.
    package func waitForExit(within span: Duration = Patience.span) -> Int32? {
        _ = wait(within: span) { state.status != nil }
        return state.condition.withLock { state.status }
    }

    /// Whether the text appeared in the output within `span`.
    package func waitForOutput(_ text: String, within span: Duration = Patience.span) -> Bool {
        wait(within: span) {
            String(decoding: state.collected, as: UTF8.self).contains(text)
        }
    }

    /// Returns the contents of a file once it exists and is not empty. Returns nil if that takes
    /// longer than `span` or the process exits first.
    package func waitForFile(_ path: String, within span: Duration = Patience.span) -> String? {
        let watch = DirectoryWatch(URL(fileURLWithPath: path).deletingLastPathComponent().path)
        let deadline = ContinuousClock.now + span
        while true {
            if let text = try? String(contentsOfFile: path, encoding: .utf8), !text.isEmpty {
                return text
            }
            guard isRunning, ContinuousClock.now < deadline else { return nil }
            watch.wait(milliseconds: 100)
        }
    }

    /// Sends SIGTERM, and SIGKILL if the process has not exited within `span`. Returns the exit
    /// status.
    @discardableResult
    package func terminate(within span: Duration = Patience.span) -> Int32? {
        send(signal: SIGTERM)
        if let status = waitForExit(within: span) { return status }
        send(signal: SIGKILL)
        return waitForExit()
    }

    private func wait(within span: Duration, until isTrue: () -> Bool) -> Bool {
        let seconds =
            Double(span.components.seconds)
            + Double(span.components.attoseconds) / 1e18
        let deadline = Date(timeIntervalSinceNow: seconds)
        state.condition.lock()
        defer { state.condition.unlock() }
        while !isTrue() {
            if !state.condition.wait(until: deadline) { return isTrue() }
        }
        return true
    }
}

/// The state that a child's two threads share with the owner of the `ChildProcess`.
private final class State: @unchecked Sendable {
    /// Guards all fields and signals changes to them.
    let condition = NSCondition()
    var collected: [UInt8] = []
    var hasOutputEnded = false
    /// True once the process has been reaped, after which its PID may be reused.
    var isReaped = false
    /// The exit status, or the negated number of the signal that killed the process.
    var status: Int32?

    func read(_ descriptor: Int32) {
        var buffer = [UInt8](repeating: 0, count: 1 << 16)
        while true {
            let count = Glibc.read(descriptor, &buffer, buffer.count)
            if count < 0, errno == EINTR { continue }
            condition.withLock {
                if count <= 0 {
                    hasOutputEnded = true
                } else if collected.count + count <= ChildProcess.outputBytesMax {
                    collected.append(contentsOf: buffer[..<count])
                }
                condition.broadcast()
            }
            if count <= 0 { break }
        }
        close(descriptor)
    }

    func awaitExit(of pid: Int32) {
        // Wait without reaping, so that the PID stays reserved until `isReaped` can be set under
        // the lock.
        var ended = siginfo_t()
        while waitid(P_PID, id_t(pid), &ended, WEXITED | WNOWAIT) < 0, errno == EINTR {}
        condition.lock()
        defer { condition.unlock() }
        var word: Int32 = 0
        while waitpid(pid, &word, 0) < 0, errno == EINTR {}
        isReaped = true
        // Publish the status only after the output is complete, unless a grandchild keeps the
        // socket open.
        let deadline = Date(timeIntervalSinceNow: 1)
        while !hasOutputEnded, condition.wait(until: deadline) {}
        status = word & 0x7F == 0 ? word >> 8 & 0xFF : -(word & 0x7F)
        condition.broadcast()
    }
}

/// A system call that starts a process failed.
package struct ChildProcessError: Error {
    package var call: String
    package var code: Int32
}

private enum Spawn {
    static func run(
        _ path: String, _ arguments: [String], _ environment: [String], output: Int32
    ) throws -> Int32 {
        var actions = posix_spawn_file_actions_t()
        posix_spawn_file_actions_init(&actions)
        defer { posix_spawn_file_actions_destroy(&actions) }
        posix_spawn_file_actions_addopen(&actions, 0, "/dev/null", O_RDONLY, 0)
        posix_spawn_file_actions_adddup2(&actions, output, 1)
        posix_spawn_file_actions_adddup2(&actions, output, 2)
        var attributes = posix_spawnattr_t()
        posix_spawnattr_init(&attributes)
        defer { posix_spawnattr_destroy(&attributes) }
        // The test runner's threads block every signal. A child that inherited that mask would not
        // receive SIGTERM.
        var signals = sigset_t()
        sigemptyset(&signals)
        posix_spawnattr_setsigmask(&attributes, &signals)
        sigfillset(&signals)
        posix_spawnattr_setsigdefault(&attributes, &signals)
        posix_spawnattr_setflags(
            &attributes, Int16(POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF))
        var pid: pid_t = 0
        let code = withCStrings([path] + arguments) { words in
            withCStrings(environment) { variables in
                posix_spawn(&pid, path, &actions, &attributes, words, variables)
            }
        }
        guard code == 0 else { throw ChildProcessError(call: "posix_spawn \(path)", code: code) }
        return pid
    }

    private static func withCStrings<R>(
        _ strings: [String], _ body: (UnsafeMutablePointer<UnsafeMutablePointer<CChar>?>) -> R
    ) -> R {
        var pointers = strings.map { strdup($0) } + [nil]
        defer { for pointer in pointers { free(pointer) } }
        return pointers.withUnsafeMutableBufferPointer { body($0.baseAddress!) }
    }
}

/// Wakes when something in a directory changes.
private final class DirectoryWatch {
    private let descriptor: Int32

    init(_ path: String) {
        descriptor = inotify_init1(Int32(IN_CLOEXEC | IN_NONBLOCK))
        let events = UInt32(IN_CREATE | IN_CLOSE_WRITE | IN_MOVED_TO | IN_MODIFY)
        _ = inotify_add_watch(descriptor, path, events)
    }

    deinit { close(descriptor) }

    func wait(milliseconds: Int32) {
        var poll = pollfd(fd: descriptor, events: Int16(POLLIN), revents: 0)
        guard Glibc.poll(&poll, 1, milliseconds) > 0 else { return }
        var buffer = [UInt8](repeating: 0, count: 4096)
        while read(descriptor, &buffer, buffer.count) > 0 {}
    }
}
