import ArgumentParser
import Base

/// File access for `apus passwd` and `apus apikey`. Prints an error and exits with 1 on failure.
enum EntryFile {
    /// Returns the file's bytes, or no bytes if the file does not exist yet.
    static func read(_ path: String) throws -> [UInt8] {
        FileBytes.exists(path) ? try attempt { try FileBytes.read(path) } : []
    }

    /// Replaces the file atomically.
    static func write(_ bytes: [UInt8], to path: String) throws {
        try attempt { try FileBytes.replace(path, with: bytes) }
    }

    static func attempt<Value>(_ body: () throws -> Value) throws -> Value {
        do {
            return try body()
        } catch {
            Terminal.printError("error: \(error)")
            throw ExitCode.failure
        }
    }
}
