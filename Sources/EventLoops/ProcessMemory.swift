import CLinux

/// What memory this process holds, and what it may hold, as the kernel says.
package enum ProcessMemory {
    /// Bytes of the process that lie in memory; nil if the kernel cannot be asked now.
    package static var resident: Int? {
        guard let text = System.text(ofFile: "/proc/self/statm") else { return nil }
        let fields = text.split(separator: " ")
        return fields.count > 1 ? Int(fields[1]).map { $0 * pageSize } : nil
    }

    /// Bytes of the machine, or of the process's control groups if they have fewer.
    package static var available: Int? {
        let pages = sysconf(Int32(_SC_PHYS_PAGES))
        let machine = pages > 0 ? pages * pageSize : nil
        return [machine, groupLimit { System.text(ofFile: $0) }].compactMap { $0 }.min()
    }

    /// The smallest limit of the process's control groups, of either version; nil without one.
    /// `read` gives the content of a file of the kernel.
    package static func groupLimit(read: (String) -> String?) -> Int? {
        limits(read).map(\.bytes).min()
    }

    /// Bytes of socket buffers that count against `groupLimit`; 0 without a limit of version 2.
    package static var socketBuffers: Int { socketBuffers { System.text(ofFile: $0) } }

    package static func socketBuffers(read: (String) -> String?) -> Int {
        guard let tightest = limits(read).min(by: { $0.bytes < $1.bytes }),
            let lines = read(tightest.group + "memory.stat")?.split(separator: "\n"),
            let line = lines.first(where: { $0.hasPrefix("sock ") })
        else { return 0 }
        return Int(line.dropFirst(5)) ?? 0
    }

    /// Each limit with the directory of its group. Above `memory.high` the kernel throttles the
    /// process, which is as bad for a node as being killed.
    private static func limits(_ read: (String) -> String?) -> [(group: String, bytes: Int)] {
        let groups = read("/proc/self/cgroup") ?? ""
        let files = [("", "memory.max"), ("", "memory.high"), ("memory", "memory.limit_in_bytes")]
        var limits: [(group: String, bytes: Int)] = []
        for (controller, file) in files {
            for group in ControlGroup.paths(to: "", controller: controller, in: groups) {
                guard let text = read(group + file), let bytes = Int(text.prefix { $0 != "\n" })
                else { continue }
                limits.append((group, bytes))
            }
        }
        return limits
    }

    /// Gives what the process has freed back to the kernel, which the C library does not do by
    /// itself. Takes place on another thread; loops may wait for it when they allocate.
    package static func trim() { apus_trim_memory() }

    private static var pageSize: Int { sysconf(Int32(_SC_PAGESIZE)) }
}
