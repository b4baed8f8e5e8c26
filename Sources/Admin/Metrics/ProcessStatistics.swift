import Base
import Glibc

/// Process statistics from the kernel. A value is nil if the system does not report it.
package enum ProcessStatistics {
    /// With more connections than this, listing the descriptors would slow down a scrape.
    private static let listedDescriptorsMax = 20_000

    /// The resident set size.
    static var residentBytes: Int? {
        guard let text = try? FileBytes.read("/proc/self/statm") else { return nil }
        let fields = String(decoding: text, as: UTF8.self).split(separator: " ")
        guard fields.count > 1, let pages = Int(fields[1]) else { return nil }
        return pages * sysconf(Int32(_SC_PAGESIZE))
    }

    /// User and system time.
    static var processorSeconds: Double? {
        var usage = rusage()
        guard getrusage(RUSAGE_SELF.rawValue, &usage) == 0 else { return nil }
        return [usage.ru_utime, usage.ru_stime].reduce(0) {
            $0 + Double($1.tv_sec) + Double($1.tv_usec) / 1e6
        }
    }

    /// Since Linux 6.2, the size of the directory is the number of descriptors. On older kernels,
    /// a node with many connections reports their number.
    package static func openDescriptors(connections: Int) -> Int? {
        let path = "/proc/self/fd"
        var status = stat()
        if stat(path, &status) == 0, status.st_size > 0 { return Int(status.st_size) }
        if connections > listedDescriptorsMax { return connections }
        return try? Directory.names(in: path).count
    }
}
