import FoundationEssentials
import Glibc

/// Reads the resource usage of processes by PID: those of the broker, or the generator itself.
package struct ProcessProbe: Sendable {
    package let pids: [Int32]

    package init(_ pids: [Int32]) { self.pids = pids }

    package static let own = ProcessProbe([getpid()])

    package var isEmpty: Bool { pids.isEmpty }

    /// The CPU time of all threads in seconds, with nanosecond resolution. Processes that have
    /// exited count as zero.
    package var cpuSeconds: Double {
        pids.reduce(0) { sum, pid in
            var clock = clockid_t()
            var time = timespec()
            guard clock_getcpuclockid(pid, &clock) == 0, clock_gettime(clock, &time) == 0 else {
                return sum
            }
            return sum + Double(time.tv_sec) + Double(time.tv_nsec) / 1e9
        }
    }

    /// Clock ticks in user and kernel mode. Use them for the ratio between the two, not as a
    /// measure of time.
    package var ticks: (user: Double, system: Double) {
        var user = 0.0
        var system = 0.0
        for pid in pids {
            guard let ticks = ProcFile.ticks("/proc/\(pid)/stat") else { continue }
            user += ticks.user
            system += ticks.system
        }
        return (user, system)
    }

    /// The proportional set size in bytes: resident memory, with shared pages divided among the
    /// processes that share them. Nil if no process can be read.
    package var memoryBytes: Int? {
        var sum: Int?
        for pid in pids {
            guard let text = Self.read("/proc/\(pid)/smaps_rollup"),
                let line = text.split(separator: "\n").first(where: { $0.hasPrefix("Pss:") }),
                let kilobytes = line.split(separator: " ").dropFirst().first.flatMap({ Int($0) })
            else { continue }
            sum = (sum ?? 0) + kilobytes * 1024
        }
        return sum
    }

    /// The bytes that the processes have written to disk so far; nil if the counter cannot be read.
    package var diskBytes: Int? {
        var sum: Int?
        for pid in pids {
            guard let text = Self.read("/proc/\(pid)/io"),
                let line = text.split(separator: "\n").first(where: {
                    $0.hasPrefix("write_bytes:")
                }),
                let bytes = line.split(separator: " ").last.flatMap({ Int($0) })
            else { continue }
            sum = (sum ?? 0) + bytes
        }
        return sum
    }

    /// Whether every process can be read.
    package var isReadable: Bool { pids.allSatisfy { Self.read("/proc/\($0)/stat") != nil } }

    /// Whether there is at least one process and all of them still exist. Otherwise their usage is
    /// unknown.
    package var isWhole: Bool { !isEmpty && isReadable }

    private static func read(_ path: String) -> String? { ProcFile.text(path) }
}

/// Measures the CPU time of a process over an interval.
package struct CPUSpan: Sendable {
    private let probe: ProcessProbe
    private let seconds: Double
    private let ticks: (user: Double, system: Double)

    package init(of probe: ProcessProbe) {
        self.probe = probe
        seconds = probe.cpuSeconds
        ticks = probe.ticks
    }

    /// With fewer ticks than this, the kernel's share is unreliable.
    private static let ticksMin = 20.0

    /// See `ProcessProbe.isWhole`.
    package var isWhole: Bool { probe.isWhole }

    /// Returns the total CPU time since the interval began, and the kernel's share of it. The share
    /// is 0 if the interval was too short to tell, because the kernel accounts in ticks of 10 ms.
    package func elapsed() -> (seconds: Double, systemShare: Double) {
        let now = probe.ticks
        let user = now.user - ticks.user
        let system = now.system - ticks.system
        return (
            probe.cpuSeconds - seconds,
            user + system >= Self.ticksMin ? system / (user + system) : 0
        )
    }
}
