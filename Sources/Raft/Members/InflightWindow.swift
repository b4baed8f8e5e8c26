import Base

/// A ring of the appends in flight to one follower, each identified by its last index. It bounds
/// their number and total size.
///
/// The byte limit is soft: the message that crosses it is still sent. The ring grows only as far as
/// needed, because a process holds thousands of groups.
package struct InflightWindow: Sendable {
    private struct Append: Sendable {
        var lastIndex: UInt64
        var byteCount: UInt64
    }

    /// The maximum number of messages in flight.
    private let countMax: Int
    /// Once this many bytes are in flight, nothing more is sent.
    private let byteCountMax: UInt64
    private var ring: [Append] = []
    private var start = 0
    package private(set) var count = 0
    private var byteCount: UInt64 = 0

    package init(countMax: Int, byteCountMax: UInt64) {
        self.countMax = countMax
        self.byteCountMax = byteCountMax
    }

    package var isFull: Bool { count >= countMax || byteCount >= byteCountMax }

    /// Records a sent append. The window must not be full, and indexes must increase.
    package mutating func add(lastIndex: UInt64, byteCount: UInt64) {
        invariant(!isFull, "append to a full window: \(count) are in flight")
        if count == ring.count { grow() }
        var slot = start + count
        if slot >= ring.count { slot -= ring.count }
        ring[slot] = Append(lastIndex: lastIndex, byteCount: byteCount)
        count += 1
        self.byteCount += byteCount
    }

    /// Frees the appends that the follower has acknowledged, up to `index`.
    package mutating func free(upTo index: UInt64) {
        while count > 0, ring[start].lastIndex <= index {
            byteCount -= ring[start].byteCount
            count -= 1
            start = start + 1 == ring.count ? 0 : start + 1
        }
        if count == 0 { start = 0 }
    }

    package mutating func removeAll() {
        start = 0
        count = 0
        byteCount = 0
    }

    private mutating func grow() {
        let more = max(4, ring.count)
        ring = Array(ring[start...] + ring[..<start])
        ring.append(contentsOf: repeatElement(Append(lastIndex: 0, byteCount: 0), count: more))
        start = 0
    }
}
