import Glibc
import PerfReport

/// Counts the system calls of processes with `perf stat`, if the host allows it.
///
/// Counting adds overhead to each of the broker's system calls, so it runs in a separate interval
/// from the CPU time measurement.
package enum SystemCallProbe {
    package enum Outcome: Sendable, Equatable {
        case perSecond(Double)
        case unavailable(String)
    }

    /// Counts for one second.
    package static func count(_ pids: [Int32]) -> Outcome {
        let words = [
            "perf", "stat", "-x", ",", "-e", "raw_syscalls:sys_enter", "-p",
            pids.map(String.init).joined(separator: ","), "sleep", "1",
        ]
        guard let output = tmpfile() else { return .unavailable("cannot create a temporary file") }
        defer { fclose(output) }
        do {
            let process = try SpawnedProcess(words, output: fileno(output))
            _ = process.waitForExit(withinMilliseconds: 30_000)
        } catch {
            return .unavailable(error.description)
        }
        var bytes = [UInt8](repeating: 0, count: 65_536)
        let count = pread(fileno(output), &bytes, bytes.count, 0)
        return parse(String(decoding: bytes.prefix(max(count, 0)), as: UTF8.self))
    }

    /// Parses a line such as `120,,raw_syscalls:sys_enter,...`, or else returns perf's error
    /// message.
    package static func parse(_ text: String) -> Outcome {
        for line in text.split(separator: "\n") {
            let fields = line.split(separator: ",", omittingEmptySubsequences: false)
            if fields.count > 2, fields[2].contains("sys_enter"), let count = Double(fields[0]) {
                return .perSecond(count)
            }
        }
        let reason = text.split(separator: "\n").first { !$0.isEmpty } ?? "perf printed no output"
        return .unavailable(String(reason))
    }
}
