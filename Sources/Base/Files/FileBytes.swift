import CLinux

/// Why a file could not be read or written. Names the file and the system's error.
package struct FileError: Error, Equatable, CustomStringConvertible {
    package var path: String
    package var problem: String
    /// The category of the system error, for callers that must react to it.
    package var cause = Cause.other

    /// The errors that callers handle specially.
    package enum Cause: Sendable {
        case other
        /// The disk is full or the quota is exhausted.
        case full
        /// This process may not write here: permission is denied or the file system is read-only.
        case readOnly
        case missing
    }

    package init(path: String, problem: String) {
        self.path = path
        self.problem = problem
    }

    init(path: String, doing what: String, code: Int32) {
        self.init(path: path, problem: "cannot \(what): \(String(cString: strerror(code)))")
        switch code {
        case ENOSPC, EDQUOT: cause = .full
        case EROFS, EACCES, EPERM: cause = .readOnly
        case ENOENT:
            cause = .missing
            if let absolute = Directory.absolute(path) { problem += " (tried \(absolute))" }
        default: break
        }
    }

    package var description: String { "\(path): \(problem)" }
}

/// Reads and writes small files as a whole: configuration, passwords, rules and keys. The calls
/// block, so never use them on a loop that is serving.
package enum FileBytes {
    package static func exists(_ path: String) -> Bool { access(path, F_OK) == 0 }

    /// The disk space that a file takes, with what is reserved past its end. 0 if it is missing.
    package static func allocatedSize(of path: String) -> UInt64 {
        UInt64(clamping: apus_file_allocated_size(path))
    }

    /// Reads a whole file of at most `limit` bytes.
    package static func read(
        _ path: String, limit: Int = 64 << 20
    ) throws(FileError) -> [UInt8] {
        let descriptor = apus_file_open(path, O_RDONLY, 0)
        guard descriptor >= 0 else {
            throw FileError(path: path, doing: "open", code: apus_file_error())
        }
        defer { close(descriptor) }
        var bytes: [UInt8] = []
        var block = [UInt8](repeating: 0, count: 64 << 10)
        while true {
            let count = CLinux.read(descriptor, &block, block.count)
            if count == 0 { return bytes }
            if count < 0 {
                if apus_file_error() == EINTR { continue }
                throw FileError(path: path, doing: "read", code: apus_file_error())
            }
            guard bytes.count + count <= limit else {
                throw FileError(path: path, problem: "is larger than \(limit) bytes")
            }
            bytes += block[..<count]
        }
    }

    /// Replaces a file atomically: readers see either the old or the new content, even after a
    /// power failure. The owner and permissions are preserved, whichever user replaces the file.
    /// `mode` applies to a new file, and to one whose owner cannot be preserved. Use 0600 for
    /// secrets.
    package static func replace(
        _ path: String, with bytes: [UInt8], mode: UInt32 = 0o600
    ) throws(FileError) {
        let temporary = path + ".new"
        unlink(temporary)
        let descriptor = apus_file_open(temporary, O_WRONLY | O_CREAT | O_EXCL, mode)
        guard descriptor >= 0 else {
            throw FileError(path: temporary, doing: "create", code: apus_file_error())
        }
        _ = apus_file_take_over(descriptor, path)
        var written = 0
        while written < bytes.count {
            let count = bytes.withUnsafeBytes {
                write(descriptor, $0.baseAddress.map { $0 + written }, bytes.count - written)
            }
            if count < 0 && apus_file_error() == EINTR { continue }
            guard count > 0 else {
                let code = apus_file_error()
                close(descriptor)
                unlink(temporary)
                throw FileError(path: temporary, doing: "write", code: code)
            }
            written += count
        }
        guard fsync(descriptor) == 0, close(descriptor) == 0, rename(temporary, path) == 0 else {
            let code = apus_file_error()
            unlink(temporary)
            throw FileError(path: path, doing: "replace", code: code)
        }
        // The rename survives a power failure only if the directory is fsynced too.
        let slash = path.lastIndex(of: "/")
        try Directory.sync(
            slash.map { $0 == path.startIndex ? "/" : String(path[..<$0]) } ?? ".")
    }
}
