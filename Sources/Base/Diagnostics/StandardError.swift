import CLinux

/// The standard error stream of the process.
package enum StandardError {
    /// Writes all of `text`, and blocks while the reader is slow. Errors are ignored, because there
    /// is no other place to report them.
    package static func write(_ text: String) {
        var remaining = Array(text.utf8)[...]
        while !remaining.isEmpty {
            let count = remaining.withUnsafeBytes {
                CLinux.write(STDERR_FILENO, $0.baseAddress, $0.count)
            }
            if count <= 0 && apus_file_error() != EINTR { return }
            remaining = remaining.dropFirst(max(count, 0))
        }
    }
}
