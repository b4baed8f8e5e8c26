import Base

/// The operator's choice for `WakeUpPolicy`. The default never delays an event.
package struct WakeUpOptions: Sendable {
    /// The interval for a worker that many clients send to.
    package var interval = Duration.zero
    /// Whether a worker uses `WakeUpPolicy.automaticInterval` while nobody waits for it. Only a
    /// single node can know that, because a client may also wait for a worker of another node.
    package var isAutomatic = false

    package init(interval: Duration = .zero, isAutomatic: Bool = false) {
        self.interval = interval
        self.isAutomatic = isAutomatic
    }
}

/// Chooses the least time between two wake-ups of a worker (`gatherEvents`), from the clients'
/// input in the last `window`.
///
/// A few clients gain nothing from an interval, so there is none without a crowd. The automatic
/// interval also needs one publish per `publishGapMax`, and ends on all workers of the node for
/// `holdTime` at any sign that a client needs low latency:
/// - A publish goes straight to a clean session. Otherwise it waits for a disk anyway.
/// - A quick publisher is not known to keep its rate under the interval: see `QuickPublishers`.
/// - One subscriber acknowledges in quick succession while its Receive Maximum limits it, or the
///   HTTP API publishes in quick succession.
///
/// Owned by one worker's `InputScheduler`. Its size is constant.
package struct WakeUpPolicy {
    /// A message waits half of this on average, and then for its write.
    package static var automaticInterval: Duration { .milliseconds(2) }
    /// At a lower rate, too few publishes share an interval.
    private static var publishGapMax: Duration { .milliseconds(1) }
    package static var window: Duration { .milliseconds(250) }
    package static var holdTime: Duration { .seconds(10) }
    /// The bits of `senders` that make a crowd. That takes at least as many clients.
    package static var crowdMin: Int { 32 }
    /// A client with longer gaps between its publishes loses less than a fifth of its rate, even if
    /// a message waits twice: for its own worker and that of its range. In nanoseconds.
    package static var quickGapMax: UInt64 { 20_000_000 }
    /// Stands for all clients of the HTTP API.
    static var apiIndex: Int32 { -2 }

    private let options: WakeUpOptions
    private var current = Duration.zero
    private var windowStart = Instant.zero
    private var windowEnd = Instant.zero
    /// One bit for each session index modulo 64 that has sent in this window.
    private var senders: UInt64 = 0
    /// The reads with a publish in this window. An interval merges a client's reads, so each
    /// publish counts while `isNodeGathering`.
    private var arrivals: Int64 = 0
    /// Whether any worker used the automatic interval at the last review.
    private var isNodeGathering = false
    /// Whether this window had a sign that a client needs low latency.
    private var hasUrgentClient = false
    private var publishers = QuickPublishers()
    /// Apart from `publishers`, in which a large fleet would hide them.
    private var roundTrips = QuickSeries()

    package init(_ options: WakeUpOptions) { self.options = options }

    var isAutomatic: Bool { options.isAutomatic }

    @inline(__always)
    package mutating func recordRead(from index: Int32) {
        senders |= 1 &<< UInt64(truncatingIfNeeded: index)
    }

    /// Records a read with `count` publishes. `isDirect` tells whether one went to a clean session.
    @inline(__always)
    package mutating func recordPublishes(
        _ count: Int, from index: Int32, isDirect: Bool, at now: Instant
    ) {
        guard !isDirect else { return recordUrgentClient() }
        arrivals &+= isNodeGathering ? Int64(count) : 1
        if publishers.record(count, from: index, at: now), isNodeGathering { recordUrgentClient() }
    }

    /// Also ends the window if an interval is delaying the client.
    @inline(__always)
    private mutating func recordUrgentClient() {
        hasUrgentClient = true
        if isNodeGathering { windowEnd = .zero }
    }

    /// Records a subscriber's acknowledgements, before they are handled. A message waits up to four
    /// times, so a quarter of the Receive Maximum in flight can mean that all is in use.
    @inline(__always)
    package mutating func recordWindow(of index: Int32, open: Int, limit: UInt16, at now: Instant) {
        if open &* 4 >= Int(limit) { recordRoundTrip(of: index, at: now) }
    }

    /// Records input from a client whose rate depends on how soon the node responds.
    @inline(never)
    mutating func recordRoundTrip(of index: Int32, at now: Instant) {
        guard options.isAutomatic else { return }
        if roundTrips.add(index, at: now) { recordUrgentClient() }
    }

    package func isReviewDue(at now: Instant) -> Bool { now >= windowEnd }

    /// The interval until the next review.
    package var interval: Duration { current }

    /// Ends the window, and chooses the interval for the next one.
    package mutating func review(at now: Instant, _ load: NodeLoad) {
        let wasFree = !isNodeGathering && now >= load.gatheringEnd
        publishers.endWindow(wasFree: wasFree)
        if hasUrgentClient { load.requireLowLatency(until: now + Self.holdTime) }
        let passed = now - windowStart
        // An idle worker has no turn in which a window could end.
        let isCrowd = senders.nonzeroBitCount >= Self.crowdMin && passed < Self.window * 2
        let mayGather = options.isAutomatic && now >= load.lowLatencyEnd
        let isFleet = mayGather && arrivals >= passed.nanoseconds / Self.publishGapMax.nanoseconds
        if isCrowd, isFleet { load.recordGathering(until: now + Self.window * 2) }
        isNodeGathering = mayGather && now < load.gatheringEnd
        current = isCrowd ? max(options.interval, isFleet ? Self.automaticInterval : .zero) : .zero
        windowStart = now
        windowEnd = now + Self.window
        senders = 0
        arrivals = 0
        hasUrgentClient = false
    }
}
