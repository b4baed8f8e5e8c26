import FoundationEssentials
import Glibc

/// Describes the host of a run: the properties that affect results independently of the broker.
package struct MachineDescription: Sendable, Equatable, Codable {
    package var kernel = ""
    package var cpuModel = ""
    /// Cores this process may run on.
    package var cpuCount = 0
    package var memoryBytes: Int?
    package var cpuGovernor: String?
    /// The CPU quota of the control group, in cores; nil if there is no limit.
    package var cpuQuotaCores: Double?
    package var openFilesMax: Int?
    /// By name, as `sysctl` prints them.
    package var sysctls: [String: String] = [:]

    package init() {}

    private enum CodingKeys: String, CodingKey {
        case kernel
        case cpuModel = "cpu_model"
        case cpuCount = "cpu_count"
        case memoryBytes = "memory_bytes"
        case cpuGovernor = "cpu_governor"
        case cpuQuotaCores = "cpu_quota_cores"
        case openFilesMax = "open_files_max"
        case sysctls
    }
}

extension MachineDescription {
    /// Kernel settings that affect the connection capacity and the network throughput.
    package static let sysctlNames = [
        "fs.file-max", "fs.nr_open", "kernel.io_uring_disabled", "kernel.perf_event_paranoid",
        "net.core.busy_poll", "net.core.netdev_max_backlog", "net.core.rmem_max",
        "net.core.somaxconn", "net.core.wmem_max", "net.ipv4.ip_local_port_range",
        "net.ipv4.tcp_congestion_control", "net.ipv4.tcp_max_syn_backlog", "net.ipv4.tcp_mem",
        "net.ipv4.tcp_rmem", "net.ipv4.tcp_tw_reuse", "net.ipv4.tcp_wmem",
        "net.netfilter.nf_conntrack_max", "vm.overcommit_memory", "vm.swappiness",
    ]

    /// Describes this host. Values that cannot be read are omitted. `root` is for tests.
    package static func gather(root: String = "") -> MachineDescription {
        var description = MachineDescription()
        let kernel = ["ostype", "osrelease", "version"].compactMap {
            word("\(root)/proc/sys/kernel/\($0)")
        }
        description.kernel = kernel.joined(separator: " ")
        let cpu = field("model name", of: "\(root)/proc/cpuinfo")
        description.cpuModel = cpu ?? field("CPU part", of: "\(root)/proc/cpuinfo") ?? ""
        description.cpuCount = ProcessInfo.processInfo.activeProcessorCount
        description.memoryBytes = field("MemTotal", of: "\(root)/proc/meminfo").flatMap {
            Int($0.split(separator: " ")[0]).map { $0 << 10 }
        }
        description.cpuGovernor = word(
            "\(root)/sys/devices/system/cpu/cpu0/cpufreq/scaling_governor")
        description.cpuQuotaCores = quota("\(root)/sys/fs/cgroup/cpu.max")
        description.openFilesMax = openFilesMax()
        for name in sysctlNames {
            let path = name.split(separator: ".").joined(separator: "/")
            description.sysctls[name] = word("\(root)/proc/sys/\(path)")
        }
        return description
    }

    private static func openFilesMax() -> Int? {
        var limit = rlimit()
        guard getrlimit(__rlimit_resource_t(RLIMIT_NOFILE.rawValue), &limit) == 0 else {
            return nil
        }
        return Int(clamping: limit.rlim_cur)
    }

    /// `cpu.max` contains either `max 100000`, or the quota and the period in microseconds.
    private static func quota(_ path: String) -> Double? {
        let parts = word(path)?.split(separator: " ") ?? []
        guard parts.count == 2, let time = Double(parts[0]), let period = Double(parts[1]),
            period > 0
        else { return nil }
        return time / period
    }

    /// Reads a small file and joins its contents into one line.
    private static func word(_ path: String) -> String? {
        guard let text = try? String(contentsOfFile: path, encoding: .utf8) else { return nil }
        let words = text.split(whereSeparator: \.isWhitespace)
        return words.isEmpty ? nil : words.joined(separator: " ")
    }

    private static func field(_ name: String, of path: String) -> String? {
        guard let text = try? String(contentsOfFile: path, encoding: .utf8) else { return nil }
        for line in text.split(separator: "\n") {
            guard let colon = line.firstIndex(of: ":"),
                line[..<colon].withoutOuterSpace == name
            else { continue }
            let value = line[line.index(after: colon)...].withoutOuterSpace
            return value.isEmpty ? nil : value
        }
        return nil
    }
}
