import CLinux

/// Directory operations and free-space queries. All calls block.
package enum Directory {
    /// The space on the file system that contains a path.
    package struct Space: Equatable, Sendable {
        /// Bytes that this process may still write.
        package var available: UInt64
        package var total: UInt64

        package init(available: UInt64, total: UInt64) {
            self.available = available
            self.total = total
        }
    }

    /// Durably creates a directory and its missing parents. Does nothing if the directory exists. A
    /// new directory is accessible only to its owner.
    package static func create(_ path: String) throws(FileError) { try create(path, mode: 0o700) }

    private static func create(_ path: String, mode: UInt32) throws(FileError) {
        let parent = parent(of: path)
        var code = apus_directory_create(path, mode)
        if code == -ENOENT, !path.isEmpty, parent != path {
            try create(parent, mode: 0o755)
            code = apus_directory_create(path, mode)
        }
        if code == -EEXIST { return }
        try check(code, path, "create")
        do {
            try sync(parent)
        } catch {
            // A parent may be writable without being readable.
            guard error.cause == .readOnly else { throw error }
        }
    }

    private static func parent(of path: String) -> String {
        let parent = path.split(separator: "/").dropLast().joined(separator: "/")
        return path.hasPrefix("/") ? "/" + parent : parent.isEmpty ? "." : parent
    }

    /// Creates a private directory whose path is `prefix` plus a random suffix, and returns the
    /// path.
    package static func createUnique(prefix: String) throws(FileError) -> String {
        var template = Array((prefix + "XXXXXX").utf8CString)
        guard mkdtemp(&template) != nil else {
            throw FileError(path: prefix, doing: "create", code: apus_file_error())
        }
        return String(decoding: template.dropLast().map { UInt8(bitPattern: $0) }, as: UTF8.self)
    }

    /// Resolves a relative path against the working directory. Returns nil for an absolute path.
    package static func absolute(_ path: String) -> String? {
        guard !path.hasPrefix("/"), let directory = getcwd(nil, 0) else { return nil }
        defer { free(directory) }
        let start = String(cString: directory)
        let rest = path.hasPrefix("./") ? path.dropFirst(2) : path[...]
        return (start == "/" ? "" : start) + "/" + rest
    }

    /// Returns the names of the directory's entries, sorted bytewise.
    package static func names(in path: String) throws(FileError) -> [String] {
        var names: [String] = []
        let code = withUnsafeMutablePointer(to: &names) { names in
            apus_directory_list(
                path,
                { name, context in
                    guard let name, let context else { return }
                    context.assumingMemoryBound(to: [String].self).pointee
                        .append(String(cString: name))
                }, names)
        }
        try check(code, path, "list")
        return names.sorted { Array($0.utf8).lexicographicallyPrecedes(Array($1.utf8)) }
    }

    /// Fsyncs the directory, so that entries created or removed in it survive a power failure.
    package static func sync(_ path: String) throws(FileError) {
        let descriptor = apus_file_open(path, O_RDONLY | O_DIRECTORY, 0)
        guard descriptor >= 0 else {
            throw FileError(path: path, doing: "open", code: apus_file_error())
        }
        defer { close(descriptor) }
        let code = apus_file_sync(descriptor)
        // Some file systems do not support fsync on a directory and return EINVAL.
        if code != -EINVAL { try check(code, path, "sync") }
    }

    /// Renames a file, replacing any existing file with the new name.
    package static func move(file path: String, to name: String) throws(FileError) {
        if rename(path, name) < 0 {
            throw FileError(path: path, doing: "rename", code: apus_file_error())
        }
    }

    package static func remove(file path: String) throws(FileError) {
        if unlink(path) < 0 {
            throw FileError(path: path, doing: "remove", code: apus_file_error())
        }
    }

    /// Removes a directory, which must be empty.
    package static func remove(folder path: String) throws(FileError) {
        if rmdir(path) < 0 {
            throw FileError(path: path, doing: "remove", code: apus_file_error())
        }
    }

    package static func space(at path: String) throws(FileError) -> Space {
        var space = Space(available: 0, total: 0)
        try check(
            apus_disk_space(path, &space.available, &space.total), path, "get the free space")
        return space
    }

    /// Removes all group and other permissions, if the directory belongs to this process's user.
    package static func makePrivate(_ path: String) throws(FileError) {
        let mode = apus_file_permissions(path)
        try check(mode, path, "stat")
        guard mode & 0o077 != 0 else { return }
        let code = apus_file_set_permissions(path, UInt32(mode) & 0o700)
        // The root of a volume may belong to another user. Files created in it are private anyway.
        if code != -EPERM { try check(code, path, "restrict permissions") }
    }

    private static func check(
        _ code: Int32, _ path: String, _ what: String
    ) throws(FileError) {
        if code < 0 { throw FileError(path: path, doing: what, code: -code) }
    }
}
