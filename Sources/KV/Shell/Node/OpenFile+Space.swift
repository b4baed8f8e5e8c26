import Base

/// Takes disk space on any file system.
extension OpenFile {
    private static var randomBlockBytes: Int { 1 << 20 }

    /// Makes the file take `bytes` of the disk. ZFS and some versions of NFS preallocate nothing.
    /// There it appends at most `writtenBytesMax` random bytes, which cannot be compressed.
    func occupy(_ bytes: Int, writtenBytesMax: Int) throws(FileError) {
        try reserve(bytes)
        guard FileBytes.allocatedSize(of: path) < bytes else { return }
        let start = try size()
        let end = min(bytes, start + writtenBytesMax)
        for offset in stride(from: start, to: end, by: Self.randomBlockBytes) {
            try write(SecureRandom.bytes(min(Self.randomBlockBytes, end - offset)), at: offset)
        }
        // NFS reports a lack of space only now.
        try syncData()
    }
}
