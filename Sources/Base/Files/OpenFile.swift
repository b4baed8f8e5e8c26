import CLinux

/// An open file that is overwritten in place or appended to, and fsynced on request.
///
/// The calls block, so use them on storage threads and never on a loop. The file is closed when the
/// value is destroyed.
package struct OpenFile: ~Copyable {
    /// What the file is opened for.
    package enum Purpose: Sendable {
        /// Must exist.
        case reading
        /// Must exist.
        case writing
        /// Must exist. Allows only `directWrite`. Some file systems refuse it.
        case writingDirectly
        /// The same, but a write is durable only after a sync.
        case writingUncached
        /// The file must not exist. Only its owner may read the new file.
        case creating
        /// May exist.
        case locking
    }

    package let path: String
    let descriptor: Int32

    package init(_ path: String, for purpose: Purpose) throws(FileError) {
        self.path = path
        let flags =
            switch purpose {
            case .reading: O_RDONLY
            case .writing: O_RDWR
            case .writingDirectly: O_WRONLY | apus_file_direct_flags()
            case .writingUncached: O_WRONLY | apus_file_uncached_flag()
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

    /// Writes all parts consecutively, starting at `offset`.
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

    /// Describes a write of whole blocks, without performing it.
    package func directWrite(_ bytes: UnsafeRawBufferPointer, at offset: Int) -> DirectWrite {
        DirectWrite(descriptor: descriptor, bytes: bytes, offset: offset)
    }

    /// Reads `count` bytes starting at `offset`, or fewer at the end of the file.
    package func read(_ count: Int, at offset: Int) throws(FileError) -> [UInt8] {
        var result: Int64 = 0
        let bytes = [UInt8](unsafeUninitializedCapacity: count) { buffer, initialized in
            result = apus_file_read_all(descriptor, buffer.baseAddress, count, Int64(offset))
            initialized = max(Int(result), 0)
        }
        try check(Int32(clamping: min(result, 0)), "read")
        return bytes
    }

    /// Fills `bytes`, starting at `offset`. Returns false if the file ends earlier.
    package func read(into bytes: UnsafeMutableRawBufferPointer, at offset: Int) throws(FileError)
        -> Bool
    {
        let result = apus_file_read_all(descriptor, bytes.baseAddress, bytes.count, Int64(offset))
        try check(Int32(clamping: min(result, 0)), "read")
        return result == bytes.count
    }

    package func size() throws(FileError) -> Int {
        let size = apus_file_size(descriptor)
        try check(Int32(clamping: min(size, 0)), "stat")
        return Int(size)
    }

    /// Makes the written data durable (fdatasync). Never retry after a failure, because the kernel
    /// may have discarded the data that it could not write.
    package func syncData() throws(FileError) {
        try check(apus_file_sync_data(descriptor), "sync")
    }

    /// Like `syncData`, but also makes all of the file's metadata durable (fsync).
    package func sync() throws(FileError) { try check(apus_file_sync(descriptor), "sync") }

    /// Truncates the file, and releases any space that was reserved past its end.
    package func truncate(to size: Int) throws(FileError) {
        try check(apus_file_truncate(descriptor, Int64(size)), "truncate")
    }

    /// Preallocates disk space for `size` bytes without changing the file's length.
    package func reserve(_ size: Int) throws(FileError) {
        try check(apus_file_reserve(descriptor, Int64(size)), "reserve space")
    }

    /// Takes the file's lock, or returns false if it is held elsewhere. The lock is released when
    /// the file is closed or the process exits.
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
