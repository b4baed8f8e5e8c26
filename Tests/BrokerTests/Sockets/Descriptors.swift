import EventLoops
import Glibc

/// Exhausts the file descriptors of the process. Use it only in a separate process.
enum Descriptors {
    static func takeAll() -> [Int32] {
        var limit = rlimit()
        getrlimit(Int32(RLIMIT_NOFILE.rawValue), &limit)
        limit.rlim_cur = 256
        setrlimit(Int32(RLIMIT_NOFILE.rawValue), &limit)
        var taken: [Int32] = []
        while case let copy = dup(2), copy >= 0 { taken.append(copy) }
        return taken
    }

    static func closeAll(_ taken: [Int32]) { for descriptor in taken { close(descriptor) } }
}
