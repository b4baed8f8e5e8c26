import Base

/// The operator's choice for `WakeUpPolicy`. The default never delays an event.
package struct WakeUpOptions: Sendable {
    /// The interval for a worker that many clients send to, unless it `isAutomatic`.
    package var interval = Duration.zero
    /// Whether a worker chooses its intervals by itself.
    package var isAutomatic = false
    /// Lets commands wait under any load. The simulator's scenarios are too small for a crowd.
    package var isAlwaysBusy = false

    package init(interval: Duration = .zero, isAutomatic: Bool = false) {
        self.interval = interval
        self.isAutomatic = isAutomatic
    }
}

/// Chooses the least time between two wake-ups of a worker (`gatherEvents`), and how long its
/// commands wait for each other, from the clients' input in the last `window`.
///
/// A few clients gain nothing from waiting, so nothing waits without a crowd. The crowd and its
/// publishes are counted over the whole node, because its workers share their syncs and wake each
/// other. With one publish per `publishGapMax`, the automatic interval has one of two forms:
///
/// ```
///   reads are gathered   |read, write    |read, write    |    saves wake-ups and syncs
///   writes are paced     | r  r r   r r  |write r  r r r |    saves syncs
/// ```
/// Gathering delays every client. It ends on all workers of all nodes, for a `GrowingHold`, at any
/// sign that one needs low latency:
/// - A publish goes straight to a clean session. Otherwise it waits for a disk anyway.
/// - A quick publisher is not known to keep its rate under the interval: see `QuickPublishers`.
/// - One subscriber acknowledges in quick succession while its Receive Maximum limits it, a client
///   subscribes in quick succession, or the HTTP API publishes so.
/// - The node has `BriefConnections` in quick succession.
///
/// Pacing then takes its place, and spares those clients: only the command of a PUBLISH waits, and
/// only if its connection is neither new nor exempt.
///
/// A publish that bypasses its queues shares no sync. It neither starts the interval nor ends it.
/// Pings start the gathering while they are nearly all that the node reads.
///
/// Owned by one worker's `InputScheduler`. Its size is constant.
package struct WakeUpPolicy {

    /// A message waits half of the interval on average, and then for its write.
    package static var automaticInterval: Duration { .nanoseconds(intervalNanoseconds) }
    private static var intervalNanoseconds: UInt64 { 2_000_000 }
    /// The interval between reads shrinks towards this while it still gathers `gatheredMessages`.
    package static var automaticIntervalMin: Duration { .milliseconds(1) }
    /// More publishes for each wake-up and sync save little CPU.
    private static var gatheredMessages: UInt64 { 6 }
    /// At a lower rate, too few publishes share an interval.
    private static var publishGapMax: Duration { .milliseconds(1) }
    /// A replicated message costs this many times as much, so fewer are worth an interval, and more
    /// are worth gathering in it.
    private static var replicatedCost: UInt64 { 2 }
    /// Pings are gathered while there are this many for each other read.
    private static var pingsPerReadMin: UInt64 { 16 }
    /// How often a node repeats that it gathers.
    private static var gatheringNoticeGap: Duration { .seconds(1) }
    package static var window: Duration { .milliseconds(250) }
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
    /// This window's input. Its arrivals are the reads with a publish that may be stored. An
    /// interval merges a client's reads, so each publish counts while `isDelayed`.
    private var own = SharedGathering.Input()
    /// The node's input at the start of this window.
    private var nodeInput = SharedGathering.Input()
    /// Whether this node gathers its reads, and whether any node does.
    private var isGathering = false
    private var isDelayed = false
    private var isPacing = false
    private var hasNodeCrowd = false
    /// For the signs of this worker's clients, and for the notices of other nodes.
    private var ownHold = GrowingHold()
    private var peerHold = GrowingHold()
    /// Whether this window had a sign that a client needs low latency.
    private var hasUrgentClient = false
    /// Whether the current read had a publish that has bypassed its queues, or one with a command.
    private var hasBypass = false
    private var hasWrite = false
    private var publishers = QuickPublishers()
    /// Apart from `publishers`, in which a large fleet would hide them.
    private var roundTrips = QuickSeries()
    private var brief = BriefConnections()

    package init(_ options: WakeUpOptions) { self.options = options }

    var isAutomatic: Bool { options.isAutomatic }

    private var delay: QuickPublishers.Delay { isDelayed ? .reads : isPacing ? .writes : .none }

    @inline(__always)
    package mutating func recordRead(from index: Int32) {
        senders |= 1 &<< UInt64(truncatingIfNeeded: index)
        own.reads &+= 1
    }

    package mutating func recordPing() { own.pings &+= 1 }

    /// Records a read with `count` publishes. `isWritten` tells whether one has reached a session.
    @inline(__always)
    package mutating func recordPublishes(
        _ count: Int, from index: Int32, isWritten: Bool, at now: Instant
    ) {
        let isStored = exchange(&hasWrite, with: false)
        if hasBypass {
            hasBypass = false
        } else {
            if isWritten { recordUrgentClient() }
            guard isStored || !isWritten else { return }
            own.arrivals &+= isDelayed ? UInt64(truncatingIfNeeded: count) : 1
        }
        if publishers.record(count, from: index, under: delay, at: now) {
            hasUrgentClient = true
            windowEnd = .zero
        }
    }

    /// Call it before `recordPublishes`, for a publish that goes only to persistent subscribers,
    /// and to them directly.
    package mutating func recordBypass() { hasBypass = true }

    /// Also ends the window if gathering is delaying the client.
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

    /// Returns the time until which the command of a client's PUBLISH may wait, or zero. Intervals
    /// end at the same instants on all workers of a node, so that those share a sync.
    @inline(__always)
    package mutating func recordWrite(of index: Int32, at now: Instant) -> Instant {
        hasWrite = true
        guard isPacing, !publishers.isExempt(index), !brief.isNew(index, at: now) else {
            return .zero
        }
        let interval = Self.intervalNanoseconds
        return Instant(nanoseconds: (now.nanoseconds / interval &+ 1) &* interval)
    }

    /// The time until which a command that no client waits for may wait, or zero.
    package func unawaitedDeadline(at now: Instant) -> Instant {
        hasNodeCrowd ? now + HeldAcknowledgements.holdTimeMax : .zero
    }

    /// A window also ends when any worker starts or stops gathering, so that one `delay` holds for
    /// all of it.
    @inline(__always)
    package func isReviewDue(at now: Instant, _ load: NodeLoad) -> Bool {
        // The autoclosure of `||` would copy the whole policy in every turn.
        if now >= windowEnd { return true }
        guard options.isAutomatic else { return false }
        let wasDelayed = isDelayed
        return wasDelayed != load.gathering.isAnyGathering(at: now)
    }

    /// The interval between reads until the next review.
    package var interval: Duration { current }

    /// Ends the window, and chooses the intervals for the next one. Returns what to tell the peers.
    /// `isCarried` says whether this worker shares its wake-ups with all others.
    @discardableResult
    package mutating func review(
        at now: Instant, _ load: NodeLoad, hasPeers: Bool = false, isCarried: Bool = false
    ) -> GatheringNotice? {
        let passed = now - windowStart
        // An idle worker has no turn in which a window could end.
        let wasActive = passed < Self.window * 2
        if options.isAutomatic {
            let cost = hasPeers ? Self.replicatedCost : 1
            let input = takeNodeInput(load.gathering)
            publishers.endWindow(under: delay, at: now)
            hasNodeCrowd = wasActive && input.senders >= Self.crowdMin || options.isAlwaysBusy
            // A window may have ended early, and a little input in it proves nothing.
            let span = UInt64(max(passed, Self.window).nanoseconds)
            if hasUrgentClient || input.briefConnections >= span / Self.quickGapMax {
                ownHold.recordSign(at: now)
                load.gathering.requireLowLatency(until: ownHold.end)
            }
            reviewLoad(input, cost: cost, in: span, at: now, load.gathering)
            let gathered = isCarried ? input.arrivals : own.arrivals
            current = isGathering ? Self.interval(for: gathered, cost: cost, in: passed) : .zero
        } else {
            let isCrowd = wasActive && senders.nonzeroBitCount >= Self.crowdMin
            current = isCrowd ? options.interval : .zero
        }
        windowStart = now
        windowEnd = now + Self.window
        senders = 0
        own = SharedGathering.Input()
        hasUrgentClient = false
        return hasPeers ? takeNotice(at: now, load.gathering) : nil
    }

    /// Decides what waits in the next window, from the node's input in `span` nanoseconds.
    private mutating func reviewLoad(
        _ input: SharedGathering.Input, cost: UInt64, in span: UInt64, at now: Instant,
        _ shared: SharedGathering
    ) {
        let needed = span / UInt64(Self.publishGapMax.nanoseconds)
        let isStoring = hasNodeCrowd && input.arrivals * cost >= needed
        let otherReads = input.reads - min(input.reads, input.pings)
        let isPinged =
            hasNodeCrowd && input.pings >= max(needed, otherReads * Self.pingsPerReadMin)
        let end = now + Self.window * 2
        if isStoring || options.isAlwaysBusy { shared.extend(.storing, until: end) }
        if shared.holds(.lowLatency, at: now) {
            shared.endGathering()
        } else if isStoring || isPinged, !options.isAlwaysBusy {
            shared.extend(.gathering, until: end)
        }
        isGathering = shared.holds(.gathering, at: now)
        isDelayed = isGathering || shared.holds(.peerGathering, at: now)
        isPacing = !isGathering && shared.holds(.storing, at: now)
    }

    /// The time in which one thread gets enough publishes.
    private static func interval(for arrivals: UInt64, cost: UInt64, in span: Duration) -> Duration
    {
        guard arrivals > 0 else { return automaticInterval }
        let time = UInt64(span.nanoseconds) &* gatheredMessages &* cost / arrivals
        return max(.nanoseconds(min(time, intervalNanoseconds)), automaticIntervalMin)
    }

    /// Adds this window to the node's input, and returns what all workers have added during it.
    private mutating func takeNodeInput(_ shared: SharedGathering) -> SharedGathering.Input {
        own.senders = UInt64(senders.nonzeroBitCount)
        own.briefConnections = brief.takeCount()
        let before = exchange(&nodeInput, with: shared.add(own))
        return nodeInput.since(before)
    }

    private func takeNotice(at now: Instant, _ shared: SharedGathering) -> GatheringNotice? {
        if ownHold.isOn(at: now), !shared.holds(.lowLatencyNotice, at: now) {
            shared.extend(.lowLatencyNotice, until: now + ownHold.length / 2)
            return .needsLowLatency
        }
        guard isGathering, !shared.holds(.gatheringNotice, at: now) else { return nil }
        shared.extend(.gatheringNotice, until: now + Self.gatheringNoticeGap)
        return .gathers
    }

    /// Takes another node's notice, and returns the response, if there is one.
    package mutating func receive(_ notice: GatheringNotice, at now: Instant, _ load: NodeLoad)
        -> GatheringNotice?
    {
        switch notice {
        case .needsLowLatency:
            peerHold.recordSign(at: now)
            load.gathering.requireLowLatency(until: peerHold.end)
            return nil
        case .gathers:
            load.gathering.extend(.peerGathering, until: now + Self.gatheringNoticeGap * 2)
            // The sender has not heard of this node's clients, so they must be reported again.
            load.gathering.end(.lowLatencyNotice)
            // The operator has chosen a lower latency for this node's clients.
            let objects = !options.isAutomatic && options.interval < Self.automaticInterval
            return objects ? .needsLowLatency : nil
        }
    }
}
