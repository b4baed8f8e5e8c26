import Base
import CLinux
import EventLoops
import MQTT

/// Runs the clients of one loop: connects them, publishes on schedule, and checks what they
/// receive.
///
/// ```
///   turn:  events -> received: check, acknowledge      timers: pings, lag, retries
///          turnEnding: open due clients -> mark due messages -> send -> publish counters
/// ```
/// Owned by and confined to its loop. The main thread communicates with it only through
/// `LoadExchange`. Bounded by the plan's clients, streams and windows. `LoadRun`, not this class,
/// decides phases and metrics. Other files contain the client life cycle, input, publishing and
/// setup.
final class LoadWorker: LoopHandler {
    let plan: LoadPlan
    let exchange: LoadExchange
    let number: Int
    /// The loop owns this handler and outlives it. A checked reference would cost atomic operations
    /// for every message.
    unowned(unsafe) let loop: EventLoop
    let state: UnsafeMutablePointer<WorkerState>
    let groups: UnsafeMutablePointer<GroupState>
    let clients: UnsafeMutablePointer<LoadClient>
    let clientCount: Int
    let publishers: UnsafeMutablePointer<Publisher>
    let publisherCount: Int
    let trackers: UnsafeMutablePointer<StreamTracker>
    let trackerCount: Int
    /// The packet templates, and the payload bytes that all messages share.
    let templates: UnsafeMutableRawPointer
    let filling: UnsafeMutableRawPointer
    let fillingCount: Int
    let tag: UInt8
    /// See `RunClock.stampOffset`.
    let stampOffset: UInt64
    /// See `LoadExchange.firstIntended`.
    let firstIntended: UInt64
    /// By group: see `ClientGroup.makeContexts`.
    let tls: [[TLSContext]]
    /// Set for a scenario.
    let ledger: ScenarioLedger?
    /// Whether all payloads are binary, and there is no scenario.
    let isPlain: Bool
    /// See `LoadPlan.payloadBytes`; 0 if sizes differ.
    let payloadBytes: Int

    enum Timer {
        /// Added to the number of a group that has a ping due.
        static let ping: UInt64 = 1 << 40
        static let tick: UInt64 = 2 << 40
        static let handshakes = tick + 1
        /// Added to the position of a client that may read again.
        static let read: UInt64 = 3 << 40
        /// Added to the position of a client that has an acknowledgement due.
        static let respond: UInt64 = 4 << 40
    }

    static let tickTime = Duration.milliseconds(100)

    init(
        _ plan: LoadPlan, _ exchange: LoadExchange, tls: [[TLSContext]], on loop: EventLoop
    ) {
        self.plan = plan
        self.exchange = exchange
        self.tls = tls
        self.loop = loop
        number = Int(loop.worker.rawValue)
        tag = plan.tag ?? MessageStamp.tag(seed: plan.seed)
        stampOffset = plan.clock?.stampOffset ?? 0
        firstIntended = exchange.firstIntended
        ledger = plan.routes.map {
            ScenarioLedger(plan, $0, exchange, loop: Int(loop.worker.rawValue))
        }
        isPlain = plan.routes == nil && plan.groups.allSatisfy { $0.publishing?.payload == nil }
        payloadBytes = plan.payloadBytes ?? 0
        state = .allocate(capacity: 1)
        state.initialize(
            to: WorkerState(seed: plan.seed &+ UInt64(number) &* 0x9E37_79B9))
        state.pointee.stages = StageTallies(stages: plan.stageCount, groups: plan.groups.count)
        let layout = WorkerLayout(plan, loop: number)
        groups = layout.makeGroups()
        clientCount = layout.clientCount
        clients = layout.makeClients()
        trackerCount = layout.trackerCount
        trackers = layout.makeTrackers()
        publisherCount = layout.publisherCount
        (publishers, templates) = layout.makePublishers()
        let bytes = MessageStamp.filling(layout.payloadMax, seed: plan.seed)
        fillingCount = bytes.count
        filling = .allocate(byteCount: bytes.count, alignment: 16)
        bytes.withUnsafeBytes { filling.copyMemory(from: $0.baseAddress!, byteCount: $0.count) }
    }

    deinit {
        for index in 0..<clientCount { clients[index].receivedIDs.free() }
        for index in 0..<publisherCount { publishers[index].window.free() }
        for index in plan.groups.indices { groups[index].checks.lastSeen?.deallocate() }
        state.deinitialize(count: 1)
        state.deallocate()
        groups.deallocate()
        clients.deallocate()
        publishers.deallocate()
        trackers.deallocate()
        templates.deallocate()
        filling.deallocate()
    }

    var clock: UInt64 { apus_boot_clock() }

    // MARK: Turns

    func started(_ loop: EventLoop) {
        _ = loop.schedule(at: loop.now + Self.tickTime, token: Timer.tick)
        if ledger != nil { _ = loop.schedule(at: loop.now + .seconds(1), token: Timer.handshakes) }
        for group in plan.groups.indices {
            groups[group].pingDue = loop.now.nanoseconds
            pingDueClients(of: group)
        }
    }

    func turnEnding() {
        let now = clock
        openDue(now)
        publishDue(now)
        if state.pointee.loopsToNotify != 0 { notifyLoops() }
        state.pointee.counters.publish(
            to: exchange.counters, at: number * LoadExchange.counterStride)
        if state.pointee.isFinishing { finishWhenClosed() }
    }

    func fired(_ token: UInt64) {
        switch token {
        case Timer.handshakes:
            endSlowHandshakes()
            _ = loop.schedule(at: loop.now + .seconds(1), token: Timer.handshakes)
        case Timer.tick:
            freeStuckLags()
            advanceLedger()
            if loop.now < state.pointee.readingUntil { state.pointee.counters.readingTicks += 1 }
            _ = loop.schedule(at: loop.now + Self.tickTime, token: Timer.tick)
        case Timer.respond...: sendLateResponses(clients + Int(token - Timer.respond))
        case Timer.read...: resumeReading(clients + Int(token - Timer.read))
        case Timer.ping...: pingDueClients(of: Int(token - Timer.ping))
        default: reopen(Int(token))
        }
    }

    // MARK: Mail

    /// Mail from outside means that there are new commands. Mail from another loop means that its
    /// subscribers received messages from this loop's publishers.
    func mail(_ bytes: UnsafeRawBufferPointer, from worker: WorkerIndex) {
        guard worker == .outside else { return activateWaiting() }
        let seen = state.pointee.commandsSeen
        let new = exchange.commands.withLock { Array($0[seen...]) }
        state.pointee.commandsSeen += new.count
        for command in new { execute(command) }
        state.pointee.counters.commands += UInt64(new.count)
    }

    func draining() {}

    private func execute(_ command: LoadCommand) {
        switch command {
        case .open(let group, let perSecond, let start, let forgets):
            groups[group].forgets = forgets
            groups[group].openNext = 0
            groups[group].openStart = start.nanoseconds
            groups[group].openStep = perSecond > 0 ? 1e9 / perSecond : 0
        case .publish(let group, let round): begin(round, group)
        case .pause(let group): endRound(group)
        case .measure(let from, let until):
            ledger?.begin(at: from)
            state.pointee.measureFrom = from.nanoseconds
            state.pointee.measureUntil = until.nanoseconds
        case .sample:
            exchange.samples.withLock {
                $0.latency.add(state.pointee.interval)
                $0.acknowledgement.add(state.pointee.intervalAcknowledgement)
                $0.loops += 1
            }
            state.pointee.interval.reset()
            state.pointee.intervalAcknowledgement.reset()
        case .close(let group, let isAbrupt):
            groups[group].openNext = groups[group].clientCount
            closeGroup(group, isAbrupt: isAbrupt)
        case .pace(let group, let perSecond, let start):
            pace(group, perSecond: perSecond, from: start)
        case .direct(let action, let group, let indices, let perSecond):
            direct(action, group, indices, perSecond: perSecond)
        case .recall(let group): recall(group)
        case .endRecall: endRecall()
        case .stage(let stage, let start): state.pointee.stages.begin(stage, at: start.nanoseconds)
        case .tally:
            let tallies = state.pointee.stages.tallies
            exchange.stageTallies.withLock { $0.append(tallies) }
        case .findStarved: reportStarved()
        case .audit:
            prepareAudit()
            let result = makeResult()
            exchange.results.withLock { $0.append(result) }
        case .finish: finish()
        }
        loop.requestTurn()
    }

    private func finish() {
        for group in plan.groups.indices {
            groups[group].isPublishing = false
            groups[group].openNext = groups[group].clientCount
            closeGroup(group, isAbrupt: false)
        }
        let result = makeResult()
        exchange.results.withLock { $0.append(result) }
        state.pointee.isFinishing = true
        state.pointee.finishBy = loop.now + .seconds(3)
        // The tick timer fires every 100 ms, so the deadline is checked in time.
    }

    private func finishWhenClosed() {
        if loop.connectionCount == 0 || loop.now >= state.pointee.finishBy { loop.stop() }
    }

    private func makeResult() -> LoopResult {
        var result = LoopResult()
        result.counters = state.pointee.counters
        result.latency = state.pointee.latency
        result.acknowledgement = state.pointee.acknowledgement
        result.sendDelay = state.pointee.sendDelay
        result.opening = state.pointee.opening
        result.connack = state.pointee.connack
        result.suback = state.pointee.suback
        result.unconfirmed = state.pointee.refused
        let counters = loop.counters
        result.loopCounters = (counters.turns, counters.reads, counters.sends)
        for index in 0..<publisherCount {
            let publisher = publishers[index]
            result.sent.append(
                (Int(publisher.stream), publisher.sequence &- publisher.uncounted))
            let open = publisher.window.messages.filter { !$0.isReleased }.map(\.sequence)
            if !open.isEmpty { result.unconfirmed[Int(publisher.stream), default: []] += open }
        }
        ledger?.report(to: &result)
        for group in plan.groups.indices { appendTrackers(of: group, to: &result) }
        return result
    }

    private func appendTrackers(of number: Int, to result: inout LoopResult) {
        let group = groups[number]
        if group.checks.sharedBase >= 0 {
            for stream in 0..<Int(group.checks.streams) {
                result.trackers.append(
                    TrackedStream(
                        stream: Int(group.checks.first) + stream, isShared: true, group: number,
                        tracker: trackers[Int(group.checks.sharedBase) + stream]))
            }
        }
        for slot in group.clientBase..<group.clientBase + group.clientCount {
            let client = clients[Int(slot)]
            let index = Int(client.index)
            for position in 0..<group.checks.trackerCount(index: index) {
                result.trackers.append(
                    TrackedStream(
                        stream: group.checks.stream(position: position, index: index),
                        isShared: false, group: number,
                        tracker: trackers[Int(client.tracker) + position]))
            }
        }
    }

    // MARK: Between loops

    private func notifyLoops() {
        for other in 0..<plan.loops where state.pointee.loopsToNotify >> UInt64(other) & 1 == 1 {
            withUnsafeBytes(of: UInt8(1)) {
                loop.appendMail($0, to: WorkerIndex(UInt16(other)))
            }
        }
        state.pointee.loopsToNotify = 0
    }
}
