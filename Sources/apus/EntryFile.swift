import Base
import CommandLines
import Ctl
import Glibc

/// File access for `apus passwd` and `apus apikey`. Prints an error and exits with 1 on failure.
enum EntryFile {
    /// Returns the file's bytes, or no bytes if the file does not exist yet.
    static func read(_ path: String) throws -> [UInt8] {
        FileBytes.exists(path) ? try attempt { try FileBytes.read(path) } : []
    }

    /// Replaces the file atomically, and prints the secret of its new entry. A secret that cannot
    /// be printed is lost, so the file then gets its old content back.
    static func write(_ bytes: [UInt8], to path: String, secret: String?) throws {
        let before = FileBytes.exists(path) ? try read(path) : nil
        try attempt { try FileBytes.replace(path, with: bytes) }
        signal(SIGPIPE, SIG_IGN)
        do {
            if let secret { try Terminal.write(secret.utf8 + [0x0A]) }
        } catch {
            if let before {
                try attempt { try FileBytes.replace(path, with: before) }
            } else {
                unlink(path)
            }
            Terminal.printError("error: cannot print the secret: \(error); \(path) is unchanged")
            throw ExitCode.failure
        }
        // A script that sets up a node may capture both streams as the secret.
        guard before != nil || secret == nil || isatty(STDERR_FILENO) == 1 else { return }
        Terminal.printError(
            "Saved \(path). A running node needs a reload: 'apus ctl node reload' or SIGHUP.")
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
