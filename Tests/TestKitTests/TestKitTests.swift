import Foundation
import TestKit
import Testing

@Suite("TestKit")
struct TestKitTests {
    @Test("a seed series is reproducible and differs between files")
    func seriesRepeats() {
        #expect(Seed.series(5, test: "A/a.swift") == Seed.series(5, test: "A/a.swift"))
        #expect(
            Seed.series(5, test: "A/a.swift").map(\.value)
                != Seed.series(5, test: "A/b.swift").map(\.value))
    }

    @Test("a seed's description is its replay command")
    func seedDescribesReplay() {
        let seed = Seed(77, test: "KVTests/RangeTests.swift")
        #expect(seed.description == "seed 77 (APUS_SEED=77 make check TESTS=KVTests)")
    }

    @Test("a temporary directory is removed when it is deinitialized")
    func directoryIsRemoved() throws {
        var directory: TemporaryDirectory? = try TemporaryDirectory()
        let path = try #require(directory).write("text", to: "a/b.txt")
        #expect(FileManager.default.fileExists(atPath: path))
        directory = nil
        #expect(!FileManager.default.fileExists(atPath: path))
    }

    @Test("a child's output and exit status are reported")
    func childPrintsAndExits() throws {
        let child = try ChildProcess(
            path: "/bin/sh", arguments: ["-c", "echo \"$WORD\"; exit 3"],
            environment: ["WORD": "hello"])
        #expect(child.waitForOutput("hello\n"))
        #expect(child.waitForExit() == 3)
    }

    @Test("waiting for a running child times out, and terminate stops it")
    func childIsTerminated() throws {
        let child = try ChildProcess(path: "/bin/sleep", arguments: ["1000"])
        #expect(child.waitForExit(within: .milliseconds(1)) == nil)
        #expect(child.terminate() == -15)
        #expect(!child.isRunning)
    }

    @Test("waitForFile returns a file that a child writes")
    func childWritesFile() throws {
        let directory = try TemporaryDirectory()
        let path = directory.file("ready")
        let child = try ChildProcess(
            path: "/bin/sh", arguments: ["-c", "echo '{}' > '\(path)'; exec sleep 1000"])
        #expect(child.waitForFile(path) == "{}\n")
        #expect(child.waitForFile(directory.file("other"), within: .milliseconds(1)) == nil)
        child.send(signal: 9)
        #expect(child.waitForExit() == -9)
    }
}
