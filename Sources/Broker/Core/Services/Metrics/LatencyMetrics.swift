import Base
import KV

/// The latency histograms of one worker.
///
/// A worker knows only when its turn began. Most publishes are acknowledged and delivered in the
/// turn that reads them, and their output leaves when that turn ends. They are only counted, and
/// are recorded with the length of the turn once it is known, so they need no clock read.
///
/// ```
///   turn n:      acknowledge, deliver ... closeTurn
///   turn n + 1:  recordTurn(length of turn n) ... closeTurn
/// ```
struct LatencyMetrics: Sendable {
    private(set) var puback = LatencyHistogram()
    private(set) var connect = LatencyHistogram()
    private(set) var delivery = LatencyHistogram()
    private(set) var turn = LatencyHistogram()

    /// What the current turn and the previous one have completed without waiting.
    private var acknowledged: UInt64 = 0
    private var acknowledgedBefore: UInt64 = 0
    private var deliveredBefore: UInt64 = 0
    /// The part of the metric `publishesOut` that has been recorded or left out.
    private var deliveriesSeen: UInt64 = 0

    /// A short form of an instant, in units of 1,024 ns. It wraps around after 73 minutes.
    @inline(__always)
    static func stamp(_ now: Instant) -> UInt32 {
        UInt32(truncatingIfNeeded: now.nanoseconds &>> 10)
    }

    /// The time between two stamps that differ by `count`.
    static func span(ofStamps count: UInt32) -> Duration { .nanoseconds(Int64(count) << 10) }

    /// Counts publishes that are acknowledged in the turn that read them.
    @inline(__always)
    mutating func countImmediateAcknowledgements(_ count: Int) {
        acknowledged &+= UInt64(truncatingIfNeeded: count)
    }

    @inline(__always)
    mutating func recordAcknowledgement(readAt stamp: UInt32, now: Instant) {
        let waited = Self.stamp(now) &- stamp
        guard waited != 0 else { return countImmediateAcknowledgements(1) }
        puback.record(nanoseconds: UInt64(waited) &<< 10)
    }

    mutating func recordConnect(nanoseconds: UInt64) { connect.record(nanoseconds: nanoseconds) }

    /// Records sent messages that were published in an earlier millisecond. All other sent messages
    /// count as immediate.
    @inline(__always)
    mutating func recordDeliveries(_ count: Int, publishedAt: WallTime, now: WallTime) {
        guard publishedAt < now else { return }
        let waited = min(now.milliseconds &- publishedAt.milliseconds, UInt64(UInt32.max))
        delivery.record(nanoseconds: waited &* 1_000_000, count: UInt64(truncatingIfNeeded: count))
        deliveriesSeen &+= UInt64(truncatingIfNeeded: count)
    }

    /// Leaves out a sent message whose age says nothing about the broker's speed.
    mutating func skipDelivery() { deliveriesSeen &+= 1 }

    @inline(__always)
    mutating func closeTurn(publishesOut: UInt64) {
        acknowledgedBefore = acknowledged
        acknowledged = 0
        deliveredBefore = publishesOut &- deliveriesSeen
        deliveriesSeen = publishesOut
    }

    @inline(__always)
    mutating func recordTurn(nanoseconds: UInt64) {
        turn.record(nanoseconds: nanoseconds)
        if acknowledgedBefore != 0 {
            puback.record(nanoseconds: nanoseconds, count: acknowledgedBefore)
        }
        if deliveredBefore != 0 {
            delivery.record(nanoseconds: nanoseconds, count: deliveredBefore)
        }
    }
}
