import CLinux

/// This process's memory usage and memory limit, as reported by the kernel.
package enum ProcessMemory {
    /// The resident set size in bytes, or nil if it cannot be read at the moment.
    package static var resident: Int? {
        guard let text = System.text(ofFile: "/proc/self/statm") else { return nil }
        let fields = text.split(separator: " ")
        return fields.count > 1 ? Int(fields[1]).map { $0 * pageSize } : nil
    }

    /// The host's physical memory in bytes, or the process's cgroup limit if that is lower.
    package static var available: Int? {
        let pages = sysconf(Int32(_SC_PHYS_PAGES))
        let machine = pages > 0 ? pages * pageSize : nil
        return [machine, groupLimit { System.text(ofFile: $0) }].compactMap { $0 }.min()
    }

    /// The smallest memory limit of the process's cgroups (version 1 or 2), or nil if there is
    /// none. `read` returns the content of a kernel file.
    package static func groupLimit(read: (String) -> String?) -> Int? {
        limits(read).map(\.bytes).min()
    }

    /// The bytes of socket buffers that count against `groupLimit`, or 0 without a cgroup version 2
    /// limit.
    package static var socketBuffers: Int { socketBuffers { System.text(ofFile: $0) } }

    package static func socketBuffers(read: (String) -> String?) -> Int {
        guard let tightest = limits(read).min(by: { $0.bytes < $1.bytes }),
            let lines = read(tightest.group + "memory.stat")?.split(separator: "\n"),
            let line = lines.first(where: { $0.hasPrefix("sock ") })
        else { return 0 }
        return Int(line.dropFirst(5)) ?? 0
    }

    /// Returns each limit with the directory of its cgroup. `memory.high` counts as a limit because
    /// the kernel throttles a process above it, which is as harmful to a node as being killed.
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

    /// Returns freed memory to the kernel, which the C library does not do by itself. The work runs
    /// on another thread. A loop that allocates in the meantime may have to wait for it.
    package static func trim() { apus_trim_memory() }

    /// Lets the allocator reuse freed large blocks, unless the memory limit is so low that they
    /// count. A fresh block costs a page fault for each page. `limit` is 0 for none.
    package static func keepLargeBlocks(within limit: Int) {
        apus_keep_large_blocks(limit == 0 || limit >= roomyBytesMin ? keptMilliseconds : 0)
    }

    private static var roomyBytesMin: Int { 1 << 30 }
    /// As for all other blocks.
    private static var keptMilliseconds: Int { 10_000 }
    private static var pageSize: Int { sysconf(Int32(_SC_PAGESIZE)) }
}
