import Base

/// Cumulative counters for the clients of one loop. They are accessed on the loop's thread and
/// published to the main thread once per turn.
package struct LoadCounters: Sendable, Equatable, Codable {
    /// Clients whose connection is open and whose subscriptions are granted.
    package var ready: UInt64 = 0
    /// The number of times that a client became ready, of connections that failed to open, and of
    /// connections that were lost unexpectedly.
    package var opened: UInt64 = 0
    package var openFailures: UInt64 = 0
    package var lost: UInt64 = 0
    /// Clients that have used up their retries.
    package var abandoned: UInt64 = 0
    package var sessionsPresent: UInt64 = 0
    package var subscriptions: UInt64 = 0
    package var subscriptionsRefused: UInt64 = 0
    package var sent: UInt64 = 0
    /// Messages in the measured interval that were due but still unsent when publishing ended.
    package var unsent: UInt64 = 0
    /// QoS 1 and 2 publishes that have received their final acknowledgement.
    package var acknowledged: UInt64 = 0
    /// QoS 1 and 2 publishes that are still in flight, or wait to be sent again.
    package var unacknowledged: UInt64 = 0
    /// Publishes that were acknowledged with a failure code.
    package var refused: UInt64 = 0
    package var received: UInt64 = 0
    package var receivedBytes: UInt64 = 0
    /// The bytes of the large messages that are read in pieces.
    package var downloadedBytes: UInt64 = 0
    /// The ticks at which a slow reader was still busy with its input.
    package var readingTicks: UInt64 = 0
    package var retainedReceived: UInt64 = 0
    package var duplicates: UInt64 = 0
    /// Those of the duplicates that MQTT allows after a failure.
    package var repeats: UInt64 = 0
    /// Logins that the broker refused for their credentials.
    package var loginsRefused: UInt64 = 0
    package var commands: UInt64 = 0
    package var late: UInt64 = 0
    package var misrouted: UInt64 = 0
    package var corrupt: UInt64 = 0
    /// Messages that do not belong to this run.
    package var foreign: UInt64 = 0
    /// QoS 2 messages that were resent before their PUBREL. They do not count as duplicates.
    package var redelivered: UInt64 = 0
    package var protocolErrors: UInt64 = 0
    /// The number of times that a lag window was reset because no more messages arrived.
    package var lagResets: UInt64 = 0
    package var pings: UInt64 = 0

    package init() {}

    static var wordCount: Int { MemoryLayout<LoadCounters>.size / 8 }

    func publish(to cells: borrowing AtomicCells, at start: Int) {
        withUnsafeBytes(of: self) { bytes in
            for index in 0..<Self.wordCount {
                let word = bytes.loadUnaligned(fromByteOffset: index * 8, as: UInt64.self)
                cells.publish(start + index, word)
            }
        }
    }

    /// The sum over all loops, each as of its last turn.
    static func sum(_ cells: borrowing AtomicCells, loops: Int, stride: Int) -> LoadCounters {
        var sum = LoadCounters()
        withUnsafeMutableBytes(of: &sum) { bytes in
            for index in 0..<wordCount {
                let word = (0..<loops).reduce(0 as UInt64) {
                    $0 &+ cells.acquire($1 * stride + index)
                }
                bytes.storeBytes(of: word, toByteOffset: index * 8, as: UInt64.self)
            }
        }
        return sum
    }
}
