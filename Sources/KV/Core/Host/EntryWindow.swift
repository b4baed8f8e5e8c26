import Base

/// Lets a leader's next log entry grow while earlier ones are uncommitted.
///
/// An entry costs the cluster loops nearly the same for one command as for a hundred. A range whose
/// entries commit faster than its commands arrive never waits. Owned by an `EntryDraft`. It affects
/// only when an entry is proposed.
package struct EntryWindow {
    private static var entriesMax: UInt64 { 2 }
    /// An entry of this size gains little from growing further.
    private static var bytesMax: Int { 32 << 10 }
    /// Bounds the added latency where commits are slow for another reason, such as distance.
    package static var delayMax: Duration { .milliseconds(20) }

    /// When the waiting entry must be proposed; `distantFuture` if none waits.
    package private(set) var deadline = Instant.distantFuture
    /// The log index that the last counted entry is expected to get.
    private var lastIndex: UInt64 = 0

    package init() {}

    /// Whether an entry of this size waits. If not, it counts as proposed.
    package mutating func delays(bytes: Int, applied: UInt64, now: Instant) -> Bool {
        // Entries beyond the window are not counted, so that they make up for any that were lost.
        guard lastIndex >= applied + Self.entriesMax else {
            lastIndex = max(lastIndex, applied) + 1
            return false
        }
        deadline = min(deadline, now + Self.delayMax)
        return bytes < Self.bytesMax && now < deadline
    }

    package mutating func endWait() { deadline = .distantFuture }
}
