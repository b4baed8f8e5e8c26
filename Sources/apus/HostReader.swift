import Base
import EventLoops
import Glibc
import NodeRuntime

/// Reads the host properties that the preflight checks need. Values that cannot be read are
/// omitted.
enum HostReader {
    /// `directory` must exist.
    static func read(directory: String, descriptorLimit: UInt64) -> HostResources {
        var resources = HostResources(descriptorLimit: descriptorLimit, wallTime: Clocks.wall)
        resources.listenQueueMax = text("/proc/sys/net/core/somaxconn").flatMap { Int($0) }
        if let pages = text("/proc/sys/net/ipv4/tcp_mem")?.split(whereSeparator: \.isWhitespace),
            let most = pages.last.flatMap({ UInt64($0) })
        {
            resources.socketMemory = most &* UInt64(sysconf(Int32(_SC_PAGESIZE)))
        }
        resources.memory = ProcessMemory.available.map { UInt64($0) }
        resources.diskFree = (try? Directory.space(at: directory))?.available
        resources.clockSource = text(
            "/sys/devices/system/clocksource/clocksource0/current_clocksource")
        return resources
    }

    /// Reads a small procfs or sysfs file, without the trailing newline.
    private static func text(_ path: String) -> String? {
        guard let bytes = try? FileBytes.read(path, limit: 64 << 10) else { return nil }
        return String(decoding: bytes, as: UTF8.self).trimmed
    }
}
