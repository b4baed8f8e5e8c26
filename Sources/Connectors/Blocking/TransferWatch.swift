import Base
import Glibc

/// Tells a slow TCP connection from a silent one, by the bytes that the kernel has received, and
/// those that the peer has acknowledged. Bytes that only wait in the send buffer prove nothing.
///
/// Watches one connection, on one thread.
struct TransferWatch {
    /// More than a ping and its response take over TLS. The kernel of a frozen peer acknowledges
    /// a ping too.
    private static let progressBytesMin: UInt64 = 128
    /// Keeps the system call away from fast transfers.
    private static let interval = Duration.milliseconds(100)
    /// The positions of `tcpi_bytes_acked` and `tcpi_bytes_received` in Linux's `tcp_info`, in
    /// words of 8 bytes. glibc's declaration ends before them.
    private static let countWords = 15...16

    /// What had been received when `hasReceived` last returned true, and when it measures next.
    private var sample: (received: UInt64, nextCheck: Instant) = (0, .zero)
    /// At the last advance.
    private var bytes: (sent: UInt64, received: UInt64) = (0, 0)
    private var nextCheck = Instant.zero

    mutating func hasAdvanced(_ descriptor: Int32, countsInput: Bool = true) -> Bool {
        let now = Deadline.now
        guard now >= nextCheck else { return false }
        nextCheck = now + Self.interval
        guard let (sent, received) = Self.counts(of: descriptor) else { return false }
        let moved = (sent &- bytes.sent) &+ (countsInput ? received &- bytes.received : 0)
        guard moved >= Self.progressBytesMin else { return false }
        bytes = (sent, received)
        return true
    }

    /// Whether input has arrived, however slowly. Measures once a second, and returns false in
    /// between.
    mutating func hasReceived(_ descriptor: Int32) -> Bool {
        let now = Deadline.now
        guard now >= sample.nextCheck else { return false }
        sample.nextCheck = now + .seconds(1)
        guard let received = Self.counts(of: descriptor)?.received,
            received &- sample.received >= Self.progressBytesMin
        else { return false }
        sample.received = received
        return true
    }

    /// The bytes that the peer has acknowledged, and those that it has sent.
    static func counts(of descriptor: Int32) -> (sent: UInt64, received: UInt64)? {
        var words = [UInt64](repeating: 0, count: countWords.upperBound + 1)
        var size = socklen_t(words.count * MemoryLayout<UInt64>.size)
        guard getsockopt(descriptor, Int32(IPPROTO_TCP), TCP_INFO, &words, &size) == 0 else {
            return nil
        }
        return (words[countWords.lowerBound], words[countWords.upperBound])
    }
}
