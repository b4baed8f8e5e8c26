import Base

/// Counts the connections that end within `WakeUpPolicy.quickGapMax` of their CONNACK. Many of them
/// mean that a program connects for each message, and so awaits every response.
///
/// Owned by a `WakeUpPolicy`. Its size is constant, so it can miss some among many connects.
struct BriefConnections {
    /// A power of two.
    private static var slotCount: Int { 16 }

    /// The latest CONNACKs, by session index modulo `slotCount`.
    private var latest = [(index: Int32, at: Instant)](repeating: (-1, .zero), count: slotCount)
    private var count: UInt64 = 0

    mutating func recordConnect(of index: Int32, at now: Instant) {
        latest[Int(index) & (Self.slotCount - 1)] = (index, now)
    }

    /// Whether the connection would be brief if it ended now.
    func isNew(_ index: Int32, at now: Instant) -> Bool {
        let last = latest[Int(index) & (Self.slotCount - 1)]
        return last.index == index && now.nanoseconds(since: last.at) <= WakeUpPolicy.quickGapMax
    }

    mutating func recordClose(of index: Int32, at now: Instant) {
        guard isNew(index, at: now) else { return }
        count += 1
        latest[Int(index) & (Self.slotCount - 1)].index = -1
    }

    mutating func takeCount() -> UInt64 { exchange(&count, with: 0) }
}
