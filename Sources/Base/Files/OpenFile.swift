import CLinux

/// One open file that is written in place or at its end, and synced when its owner says so.
///
/// Blocking: for threads of storage, never for a loop. Closed with its owner.
package struct OpenFile: ~Copyable {
    /// What the file is opened for.
    package enum Purpose: Sendable {
        /// Must exist.
        case reading
        /// Must exist.
        case writing
        /// Must not exist; only its owner may read it.
        case creating
        /// May exist.
        case locking
    }

    package let path: String
    private let descriptor: Int32

    package init(_ path: String, for purpose: Purpose) throws(FileError) {
        self.path = path
        let flags =
            switch purpose {
            case .reading: O_RDONLY
            case .writing: O_RDWR
            case .creating: O_RDWR | O_CREAT | O_EXCL
            case .locking: O_RDWR | O_CREAT
            }
        descriptor = apus_file_open(path, flags, 0o600)
        guard descriptor >= 0 else {
            let code = apus_file_error()
            let isNew = purpose == .creating
            throw FileError(path: path, doing: isNew ? "create" : "open", code: code)
        }
    }

    deinit { close(descriptor) }

    /// Writes all parts, one behind the other, from the offset on.
    package func write(_ parts: [UnsafeRawBufferPointer], at offset: Int) throws(FileError) {
        let code = withUnsafeTemporaryAllocation(of: iovec.self, capacity: parts.count) { vector in
            for (index, part) in parts.enumerated() {
                let base = UnsafeMutableRawPointer(mutating: part.baseAddress)
                vector.initializeElement(at: index, to: iovec(iov_base: base, iov_len: part.count))
            }
            return apus_file_write_all(
                descriptor, vector.baseAddress, Int32(parts.count), Int64(offset))
        }
        try check(code, "write")
    }

    package func write(_ bytes: [UInt8], at offset: Int) throws(FileError) {
        let code = bytes.withUnsafeBytes { bytes in
            var part = iovec(
                iov_base: UnsafeMutableRawPointer(mutating: bytes.baseAddress),
                iov_len: bytes.count)
            return apus_file_write_all(descriptor, &part, 1, Int64(offset))
        }
        try check(code, "write")
    }

    /// The bytes from the offset on, fewer at the end of the file.
    package func read(_ count: Int, at offset: Int) throws(FileError) -> [UInt8] {
        var result: Int64 = 0
        let bytes = [UInt8](unsafeUninitializedCapacity: count) { buffer, initialized in
            result = apus_file_read_all(descriptor, buffer.baseAddress, count, Int64(offset))
            initialized = max(Int(result), 0)
        }
        try check(Int32(clamping: min(result, 0)), "read")
        return bytes
    }

    package func size() throws(FileError) -> Int {
        let size = apus_file_size(descriptor)
        try check(Int32(clamping: min(size, 0)), "stat")
        return Int(size)
    }

    /// What was written survives a power cut from here on. Never to be tried again if it fails:
    /// the kernel may have forgotten what it could not write.
    package func syncData() throws(FileError) {
        try check(apus_file_sync_data(descriptor), "sync")
    }

    /// Like `syncData`, with everything about the file.
    package func sync() throws(FileError) { try check(apus_file_sync(descriptor), "sync") }

    /// Also gives back what was reserved behind the end.
    package func truncate(to size: Int) throws(FileError) {
        try check(apus_file_truncate(descriptor, Int64(size)), "truncate")
    }

    /// Takes disk space for a file of that size beforehand; its end stays where it is.
    package func reserve(_ size: Int) throws(FileError) {
        try check(apus_file_reserve(descriptor, Int64(size)), "reserve space")
    }

    /// False if somebody else holds the lock, which ends with the open file, or its process.
    package func tryLock() throws(FileError) -> Bool {
        let code = apus_file_lock(descriptor)
        if code == -EAGAIN { return false }
        try check(code, "lock")
        return true
    }

    private func check(_ code: Int32, _ what: String) throws(FileError) {
        if code < 0 { throw FileError(path: path, doing: what, code: -code) }
    }
}
