import Base

/// The operator's choice for `WakeUpPolicy`. The default never delays an event.
package struct WakeUpOptions: Sendable {
    /// The interval for a worker that many clients send to.
    package var interval = Duration.zero
    /// Whether a worker uses `WakeUpPolicy.automaticInterval` while nobody waits for it.
    package var isAutomatic = false

    package init(interval: Duration = .zero, isAutomatic: Bool = false) {
        self.interval = interval
        self.isAutomatic = isAutomatic
    }
}

/// Chooses the least time between two wake-ups of a worker (`gatherEvents`), from the clients'
/// input in the last `window`.
///
/// A few clients gain nothing from an interval, so there is none without a crowd. For the
/// automatic interval, the crowd and one publish per `publishGapMax` are counted over the whole
/// node, because its workers share their syncs and wake each other. That interval ends on all
/// workers of all nodes for `holdTime` at any sign that a client needs low latency:
/// - A publish goes straight to a clean session. Otherwise it waits for a disk anyway.
/// - A quick publisher is not known to keep its rate under the interval: see `QuickPublishers`.
/// - One subscriber acknowledges in quick succession while its Receive Maximum limits it, a client
///   subscribes in quick succession, or the HTTP API publishes so.
/// - The node has `BriefConnections` in quick succession.
///
/// A publish that bypasses its queues shares no sync. It neither starts the interval nor ends it.
///
/// Owned by one worker's `InputScheduler`. Its size is constant.
package struct WakeUpPolicy {

    /// A message waits half of the interval on average, and then for its write.
    package static var automaticInterval: Duration { .milliseconds(2) }
    /// The interval shrinks towards this while it still gathers `gatheredMessages`.
    package static var automaticIntervalMin: Duration { .milliseconds(1) }
    /// More publishes for each wake-up and sync save little CPU.
    private static var gatheredMessages: UInt64 { 6 }
    /// The interval is rounded up to this many nanoseconds, so that it rarely changes.
    private static var intervalStep: UInt64 { 250_000 }
    /// At a lower rate, too few publishes share an interval.
    private static var publishGapMax: Duration { .milliseconds(1) }
    /// A replicated message costs more than twice as much, so fewer are worth gathering.
    private static var replicatedGapMax: Duration { .milliseconds(2) }
    /// How often a node repeats a notice while it holds.
    private static var gatheringNoticeGap: Duration { .seconds(1) }
    private static var lowLatencyNoticeGap: Duration { holdTime / 2 }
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
    /// publish counts while `isDelayed`.
    private var arrivals: Int64 = 0
    /// The node's input at the start of this window.
    private var nodeInput = SharedGathering.Input()
    /// Whether this node used the automatic interval at the last review, and whether any node did.
    private(set) var isGathering = false
    private var isDelayed = false
    /// Whether this window had a sign that a client needs low latency.
    private var hasUrgentClient = false
    /// Whether the current read had a publish that has bypassed its queues.
    private var hasBypass = false
    private var publishers = QuickPublishers()
    /// Apart from `publishers`, in which a large fleet would hide them.
    private var roundTrips = QuickSeries()
    private var brief = BriefConnections()

    package init(_ options: WakeUpOptions) { self.options = options }

    var isAutomatic: Bool { options.isAutomatic }

    @inline(__always)
    package mutating func recordRead(from index: Int32) {
        senders |= 1 &<< UInt64(truncatingIfNeeded: index)
    }

    /// Records a read with `count` publishes. `isWritten` tells whether one has reached a session.
    @inline(__always)
    package mutating func recordPublishes(
        _ count: Int, from index: Int32, isWritten: Bool, at now: Instant
    ) {
        if hasBypass {
            hasBypass = false
        } else {
            guard !isWritten else { return recordUrgentClient() }
            arrivals &+= isDelayed ? Int64(count) : 1
        }
        if publishers.record(count, from: index, at: now), isDelayed { recordUrgentClient() }
    }

    /// Call it before `recordPublishes`, for a publish that goes only to persistent subscribers,
    /// and to them directly.
    package mutating func recordBypass() { hasBypass = true }

    /// Also ends the window if an interval is delaying the client.
    @inline(__always)
    private mutating func recordUrgentClient() {
        hasUrgentClient = true
        if isDelayed { windowEnd = .zero }
    }

    /// Records a subscriber's acknowledgements, before they are handled. A message waits up to four
    /// times, so a quarter of the Receive Maximum in flight can mean that all is in use.
    @inline(__always)
    package mutating func recordWindow(of index: Int32, open: Int, limit: UInt16, at now: Instant) {
        if open &* 4 >= Int(limit) { recordRoundTrip(of: index, at: now) }
    }

    /// Records input from a client whose rate depends on how soon the node responds.
    @inline(never)
    package mutating func recordRoundTrip(of index: Int32, at now: Instant) {
        guard options.isAutomatic else { return }
        if roundTrips.add(index, at: now) { recordUrgentClient() }
    }

    package mutating func recordConnect(of index: Int32, at now: Instant) {
        brief.recordConnect(of: index, at: now)
    }

    package mutating func recordClose(of index: Int32, at now: Instant) {
        brief.recordClose(of: index, at: now)
        publishers.forget(index)
    }

    package func isReviewDue(at now: Instant) -> Bool { now >= windowEnd }

    /// The interval until the next review.
    package var interval: Duration { current }

    /// Ends the window, and chooses the interval for the next one. Returns what to tell the peers.
    /// `isCarried` says whether this worker shares its wake-ups with all others.
    @discardableResult
    package mutating func review(
        at now: Instant, _ load: NodeLoad, hasPeers: Bool = false, isCarried: Bool = false
    ) -> GatheringNotice? {
        let shared = load.gathering
        let isAnyGathering =
            shared.holds(.gathering, at: now) || shared.holds(.peerGathering, at: now)
        publishers.endWindow(wasFree: !isDelayed && !isAnyGathering)
        let passed = now - windowStart
        let input = takeNodeInput(shared)
        // A window may have ended early, and a few connections in it prove nothing.
        let span = UInt64(max(passed, Self.window).nanoseconds)
        if input.briefConnections >= span / Self.quickGapMax { hasUrgentClient = true }
        if hasUrgentClient { shared.extend(.lowLatency, until: now + Self.holdTime) }
        // An idle worker has no turn in which a window could end.
        let wasActive = passed < Self.window * 2
        let mayGather = options.isAutomatic && !shared.holds(.lowLatency, at: now)
        let gapMax = hasPeers ? Self.replicatedGapMax : Self.publishGapMax
        if mayGather, wasActive, input.senders >= Self.crowdMin,
            input.arrivals >= passed.nanoseconds / gapMax.nanoseconds
        {
            shared.extend(.gathering, until: now + Self.window * 2)
        }
        isGathering = mayGather && shared.holds(.gathering, at: now)
        isDelayed = isGathering || mayGather && shared.holds(.peerGathering, at: now)
        let isCrowd = senders.nonzeroBitCount >= Self.crowdMin && wasActive
        let automatic = Self.interval(
            for: isCarried ? input.arrivals : UInt64(arrivals), in: passed, hasPeers: hasPeers)
        current = max(isCrowd ? options.interval : .zero, isGathering ? automatic : .zero)
        let notice = hasPeers ? takeNotice(at: now, shared) : nil
        windowStart = now
        windowEnd = now + Self.window
        senders = 0
        arrivals = 0
        hasUrgentClient = false
        return notice
    }

    /// The time in which one thread gets enough publishes. Replicated ones cost twice as much.
    private static func interval(for arrivals: UInt64, in span: Duration, hasPeers: Bool)
        -> Duration
    {
        let wanted = hasPeers ? gatheredMessages * 2 : gatheredMessages
        guard arrivals > 0 else { return automaticInterval }
        let steps =
            (UInt64(span.nanoseconds) &* wanted / arrivals + intervalStep - 1) / intervalStep
        return min(max(.nanoseconds(steps * intervalStep), automaticIntervalMin), automaticInterval)
    }

    /// Adds this window to the node's input, and returns what all workers have added during it.
    private mutating func takeNodeInput(_ shared: SharedGathering) -> SharedGathering.Input {
        let own = SharedGathering.Input(
            arrivals: UInt64(arrivals), senders: UInt64(senders.nonzeroBitCount),
            briefConnections: brief.takeCount())
        let before = exchange(&nodeInput, with: shared.add(own))
        return nodeInput.since(before)
    }

    private func takeNotice(at now: Instant, _ shared: SharedGathering) -> GatheringNotice? {
        if hasUrgentClient, !shared.holds(.lowLatencyNotice, at: now) {
            shared.extend(.lowLatencyNotice, until: now + Self.lowLatencyNoticeGap)
            return .needsLowLatency
        }
        guard isGathering, !shared.holds(.gatheringNotice, at: now) else { return nil }
        shared.extend(.gatheringNotice, until: now + Self.gatheringNoticeGap)
        return .gathers
    }

    /// Takes another node's notice, and returns the response, if there is one.
    package func receive(_ notice: GatheringNotice, at now: Instant, _ load: NodeLoad)
        -> GatheringNotice?
    {
        switch notice {
        case .needsLowLatency:
            // The sender withholds the signs that follow within its gap.
            let end = now + Self.holdTime + Self.lowLatencyNoticeGap
            load.gathering.extend(.lowLatency, until: end)
            return nil
        case .gathers:
            load.gathering.extend(.peerGathering, until: now + Self.gatheringNoticeGap * 2)
            // The sender has not heard of this node's clients, so the next sign must be sent.
            load.gathering.end(.lowLatencyNotice)
            // The operator has chosen a lower latency for this node's clients.
            let objects = !options.isAutomatic && options.interval < Self.automaticInterval
            return objects ? .needsLowLatency : nil
        }
    }
}
