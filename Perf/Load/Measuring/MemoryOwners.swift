import Base
import Glibc
import PerfReport

/// Breaks down the memory of processes by the kernel's mapping types: heap, other anonymous memory,
/// stacks and files.
///
/// Kernel memory for sockets belongs to no process. It is read from `/proc/net/sockstat` and covers
/// all sockets on the host, including the generator's.
package enum MemoryOwners {
    package static func read(_ pids: [Int32]) -> [String: Int] {
        var owners: [String: Int] = [:]
        for pid in pids {
            guard let text = ProcFile.text("/proc/\(pid)/smaps") else { continue }
            for (owner, bytes) in parse(text) { owners[owner, default: 0] += bytes }
        }
        if let text = ProcFile.text("/proc/net/sockstat"), let pages = socketPages(text) {
            owners["sockets of this machine (kernel)"] = pages * sysconf(Int32(_SC_PAGESIZE))
        }
        return owners
    }

    package static func parse(_ smaps: String) -> [String: Int] {
        var owners: [String: Int] = [:]
        var owner = ""
        for line in smaps.split(separator: "\n") {
            let fields = line.split(separator: " ", omittingEmptySubsequences: true)
            guard let first = fields.first else { continue }
            if first.contains("-"), !first.hasSuffix(":") {
                owner = name(fields.count > 5 ? String(fields[5]) : "")
            } else if first == "Pss:", fields.count > 1, let kilobytes = Int(fields[1]) {
                owners[owner, default: 0] += kilobytes * 1024
            }
        }
        return owners
    }

    private static func name(_ mapping: String) -> String {
        if mapping == "[heap]" { return "heap" }
        if mapping.hasPrefix("[stack") { return "stack" }
        if mapping.hasPrefix("[") { return "kernel's own" }
        return mapping.isEmpty ? "mapped memory" : "files"
    }

    /// Parses the `mem` field of a line like `TCP: inuse 9 orphan 0 tw 0 alloc 12 mem 3`.
    package static func socketPages(_ sockstat: String) -> Int? {
        guard let line = sockstat.split(separator: "\n").first(where: { $0.hasPrefix("TCP:") })
        else { return nil }
        let fields = line.split(separator: " ")
        guard let position = fields.firstIndex(of: "mem"), position + 1 < fields.count else {
            return nil
        }
        return Int(fields[position + 1])
    }

    package static func growth(from before: [String: Int], to after: [String: Int]) -> [OwnerBytes]
    {
        after.map { OwnerBytes(owner: $0.key, bytes: $0.value - (before[$0.key] ?? 0)) }
            .sorted { ($1.bytes, $0.owner) < ($0.bytes, $1.owner) }
    }
}

/// Reads files in `/proc`. They are read to the end, because their size is not known in advance.
enum ProcFile {
    static func text(_ path: String) -> String? {
        (try? FileBytes.read(path)).map { String(decoding: $0, as: UTF8.self) }
    }

    /// Reads the user and kernel mode clock ticks from the `stat` file of a process or thread.
    static func ticks(_ path: String) -> (user: Double, system: Double)? {
        // The process name may contain any character. It ends at the last parenthesis.
        guard let text = Self.text(path), let end = text.lastIndex(of: ")") else { return nil }
        let fields = text[end...].split(separator: " ")
        guard fields.count > 13, let user = Double(fields[12]), let system = Double(fields[13])
        else { return nil }
        return (user, system)
    }
}
