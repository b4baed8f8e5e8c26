import Base
import Glibc

/// The connections of one handle of librdkafka, which opens and closes them through this object.
///
/// librdkafka reports only complete responses, so it cannot tell a slow link from a silent one.
/// Safe to use from any thread. It holds one entry for each open connection.
final class KafkaSockets: Sendable {
    private struct State {
        /// The counts of each descriptor at the last sample.
        var counts: [Int32: (sent: UInt64, received: UInt64)] = [:]
        var sentBytes: UInt64 = 0
        var nextSample = Instant.zero
        var isClosed = false
    }

    /// Longer than a source's wait for records, so that an idle connection both sends and receives.
    private static let sampleInterval = Duration.milliseconds(500)
    /// More than a few small requests take that wait for their responses.
    private static let transferBytesMin: UInt64 = 1_024

    /// librdkafka has a thread for each broker. This holds that thread's descriptor plus one.
    private static let threadKey = {
        var key = pthread_key_t()
        invariant(pthread_key_create(&key, nil) == 0, "the process has no thread key left")
        return key
    }()

    private let state = Guarded(State())

    /// What the brokers have acknowledged, as of the last sample.
    var sentBytes: UInt64 { state.withLock { $0.sentBytes } }

    func open(domain: Int32, type: Int32, transport: Int32) -> Int32 {
        state.withLock { state in
            guard !state.isClosed else {
                errno = ECANCELED
                return -1
            }
            let descriptor = socket(domain, type | Int32(SOCK_CLOEXEC.rawValue), transport)
            if descriptor >= 0 { state.counts[descriptor] = (0, 0) }
            pthread_setspecific(Self.threadKey, UnsafeRawPointer(bitPattern: Int(descriptor) + 1))
            return descriptor
        }
    }

    func close(_ descriptor: Int32) -> Int32 {
        state.withLock { state in
            state.counts[descriptor] = nil
            pthread_setspecific(Self.threadKey, nil)
            return Glibc.close(descriptor)
        }
    }

    /// Ends the connection that the calling thread of librdkafka has open, if it has one.
    static func disconnectThisThread() {
        guard let stored = pthread_getspecific(threadKey) else { return }
        shutdown(Int32(Int(bitPattern: stored) - 1), Int32(SHUT_RDWR))
    }

    /// Ends all connections for good, so that the handle sends nothing after its successor.
    func disconnect() {
        state.withLock { state in
            state.isClosed = true
            for descriptor in state.counts.keys { shutdown(descriptor, Int32(SHUT_RDWR)) }
        }
    }

    /// Whether a long request or response has been under way since the last sample. Its bytes move
    /// in one direction. Polls and retries move them in both, and so prove nothing.
    func hasTransferred() -> Bool {
        state.withLock { state in
            guard Deadline.now >= state.nextSample else { return false }
            state.nextSample = Deadline.now + Self.sampleInterval
            var isUnderWay = false
            for (descriptor, old) in state.counts {
                guard let new = TransferWatch.counts(of: descriptor) else { continue }
                state.counts[descriptor] = new
                state.sentBytes &+= new.sent &- old.sent
                let moved = [new.sent &- old.sent, new.received &- old.received].sorted()
                if moved[0] == 0, moved[1] >= Self.transferBytesMin { isUnderWay = true }
            }
            return isUnderWay
        }
    }
}
