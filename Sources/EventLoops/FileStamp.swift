import CLinux

/// Changes when a file is written, replaced or given other permissions. It follows symbolic links,
/// which certbot and Kubernetes swap to renew a certificate.
package struct FileStamp: Equatable, Sendable {
    private let inode: UInt64
    private let size: Int
    private let changeTime: Duration

    /// Nil unless the path leads to a regular file. Blocks, so never call it on a loop.
    package init?(_ path: String) {
        var status = stat()
        guard stat(path, &status) == 0, status.st_mode & mode_t(S_IFMT) == mode_t(S_IFREG) else {
            return nil
        }
        inode = UInt64(status.st_ino)
        size = Int(status.st_size)
        changeTime = .seconds(status.st_ctim.tv_sec) + .nanoseconds(status.st_ctim.tv_nsec)
    }
}
