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

    mutating func recordClose(of index: Int32, at now: Instant) {
        let slot = Int(index) & (Self.slotCount - 1)
        guard latest[slot].index == index else { return }
        if now.nanoseconds(since: latest[slot].at) <= WakeUpPolicy.quickGapMax { count += 1 }
        latest[slot].index = -1
    }

    mutating func takeCount() -> UInt64 { exchange(&count, with: 0) }
}
