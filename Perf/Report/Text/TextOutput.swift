import Glibc

/// Writes text to a file or to the terminal without a buffer, so that a killed run loses nothing.
package final class TextOutput: Sendable {
    package static let standardOutput = TextOutput(STDOUT_FILENO)
    package static let standardError = TextOutput(STDERR_FILENO)

    private let descriptor: Int32

    private init(_ descriptor: Int32) { self.descriptor = descriptor }

    /// Creates the file if it does not exist.
    package convenience init?(appendingTo path: String) {
        let descriptor = open(path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0o666)
        guard descriptor >= 0 else { return nil }
        self.init(descriptor)
    }

    deinit { close(descriptor) }

    /// Returns false if not all of the text was written.
    @discardableResult
    package func write(_ text: String) -> Bool {
        var rest = Array(text.utf8)[...]
        while !rest.isEmpty {
            let count = rest.withUnsafeBytes { Glibc.write(descriptor, $0.baseAddress, $0.count) }
            guard count > 0 || count < 0 && errno == EINTR else { return false }
            rest.removeFirst(max(count, 0))
        }
        return true
    }
}
