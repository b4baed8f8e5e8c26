import Base
import Glibc

/// The standard streams of a command.
package enum Terminal {
    /// A failed read or write.
    package struct Failure: Error, CustomStringConvertible {
        let code: Int32

        /// Whether the reader has closed the pipe, as `head` does once it has seen enough.
        package var isClosedPipe: Bool { code == EPIPE }
        package var description: String { String(cString: strerror(code)) }
    }

    static var isStandardOutput: Bool { isatty(STDOUT_FILENO) == 1 }

    package static func printError(_ text: String) { StandardError.write(text + "\n") }

    /// Writes to standard output, without buffering.
    package static func write(_ bytes: [UInt8]) throws(Failure) {
        var remaining = bytes[...]
        while !remaining.isEmpty {
            let count = remaining.withUnsafeBytes {
                Glibc.write(STDOUT_FILENO, $0.baseAddress, $0.count)
            }
            if count < 0, errno != EINTR { throw Failure(code: errno) }
            remaining = remaining.dropFirst(max(count, 0))
        }
    }

    /// Reads standard input to its end, or until `isEnough` says so. Returns nil if that takes
    /// more than `bytesMax` bytes.
    static func readInput(
        bytesMax: Int, until isEnough: ([UInt8]) -> Bool = { _ in false }
    ) throws(Failure) -> [UInt8]? {
        var bytes: [UInt8] = []
        var block = [UInt8](repeating: 0, count: 64 << 10)
        while bytes.count <= bytesMax {
            let count = read(STDIN_FILENO, &block, block.count)
            if count == 0 { return bytes }
            if count < 0, errno != EINTR { throw Failure(code: errno) }
            bytes += block.prefix(max(count, 0))
            if isEnough(bytes) { return bytes }
        }
        return nil
    }
}
