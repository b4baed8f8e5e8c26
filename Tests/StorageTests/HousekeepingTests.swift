import Base
import KV
import TestKit
import Testing

@Suite("Housekeeping yields to the log and the loops")
struct HousekeepingTests {
    @Test("segments are freed with pauses, unless they pile up or the disk is near its reserve")
    func pauses() {
        func mayPause(waiting: Int, freeGiB: UInt64, reserveGiB: UInt64) -> Bool {
            SegmentDeleter.mayPause(
                waitingFiles: waiting, freeBytes: freeGiB << 30, reserveBytes: reserveGiB << 30)
        }
        #expect(mayPause(waiting: 2, freeGiB: 100, reserveGiB: 1))
        #expect(!mayPause(waiting: 4, freeGiB: 100, reserveGiB: 1))
        #expect(!mayPause(waiting: 0, freeGiB: 1, reserveGiB: 0))
        #expect(!mayPause(waiting: 0, freeGiB: 100, reserveGiB: 99))
    }

    @Test("a segment that takes several steps is deleted")
    func steps() throws {
        let directory = try TemporaryDirectory()
        let disk = FileDisk(folder: directory.path)
        try disk.create(1, beginningWith: [UInt8](repeating: 1, count: 3 << 20), reserve: 0)
        try disk.remove(1)
        #expect(try Patience.waits { try Directory.names(in: directory.path).isEmpty })
        withExtendedLifetime(disk) {}
    }

    /// The test needs a process of its own. All stores of a process share the compaction thread,
    /// and a thread that it starts for another test's store inherits its name.
    @Test("compaction has a slightly lower priority than the thread that opens the store")
    func priority() async {
        await #expect(processExitsWith: .success) {
            let own = try #require(niceness(in: status(of: "/proc/thread-self")))
            let directory = try TemporaryDirectory()
            _ = try RocksStateStore(directory.path + "/state")
            let found = try Directory.names(in: "/proc/self/task")
                .map { status(of: "/proc/self/task/" + $0) }.filter { $0.contains("(rocksdb:low") }
            #expect(found.map(niceness) == [min(own + 5, 19)])
            #expect(niceness(in: status(of: "/proc/thread-self")) == own)
            withExtendedLifetime(directory) {}
        }
    }
}

private func status(of thread: String) -> String {
    String(decoding: (try? FileBytes.read(thread + "/stat")) ?? [], as: UTF8.self)
}

private func niceness(in status: String) -> Int? {
    status.split(separator: ")").last.flatMap { Int($0.split(separator: " ")[16]) }
}
