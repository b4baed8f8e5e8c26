import Base
import Foundation
import TestKit
import Testing

@Suite("Directories and relative paths")
struct DirectoryTests {
    @Test("missing parents are created")
    func parents() throws {
        let directory = try TemporaryDirectory("parents")
        try Directory.create(directory.file("a/b/c") + "/")
        #expect(try Directory.names(in: directory.file("a/b")) == ["c"])
    }

    @Test("unique directories never share a path")
    func unique() throws {
        let directory = try TemporaryDirectory("unique")
        for _ in 0..<2 { _ = try Directory.createUnique(prefix: directory.file("apus-")) }
        #expect(try Directory.names(in: directory.path).count == 2)
    }

    @Test("the error for a missing relative path includes the absolute path")
    func absolutePath() {
        let error = #expect(throws: FileError.self) { try FileBytes.read("./no/such/file") }
        let expected = FileManager.default.currentDirectoryPath + "/no/such/file"
        #expect(error?.problem.contains(expected) == true)
    }
}
