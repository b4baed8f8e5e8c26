import CLinux

/// A write of whole blocks to a file that is open for `OpenFile.Purpose.writingDirectly`. The data
/// is durable when the write completes.
///
/// The value owns neither the file nor the bytes. Both must stay valid until the write completes.
package struct DirectWrite {
    /// The alignment of the address, the length and the offset. It is a multiple of the sector size
    /// of all common disks.
    package static let blockBytes = 4_096

    package let descriptor: Int32
    package let bytes: UnsafeRawBufferPointer
    package let offset: Int

    /// Writes on the calling thread. Returns the number of bytes written or a negated errno.
    package func perform() -> Int32 {
        var part = iovec(
            iov_base: UnsafeMutableRawPointer(mutating: bytes.baseAddress), iov_len: bytes.count)
        let code = apus_file_write_all(descriptor, &part, 1, Int64(offset))
        return code < 0 ? code : Int32(bytes.count)
    }

    /// Checks the result of the write. Returns false if the disk reported no error but the data
    /// must be written in another way: the write was short or cancelled, or the file system does
    /// not support it.
    package func isComplete(_ result: Int32, path: String) throws(FileError) -> Bool {
        if result >= 0 { return Int(result) == bytes.count }
        if [EINVAL, EOPNOTSUPP, EAGAIN, EINTR, ECANCELED].contains(-result) { return false }
        throw FileError(path: path, doing: "write", code: -result)
    }
}
