import Base
import CLinux
import EventLoops

/// Controls one run from the main thread: starts the loops, sends commands, waits, and collects the
/// results.
///
/// Scenarios are short scripts that use this class. Every wait has a timeout, and no method
/// accesses a client directly. Confined to one thread.
package final class LoadRun {
    package let plan: LoadPlan
    private let exchange: LoadExchange
    private let loops: LoopGroup
    private var isFinished = false

    /// A plan that the loops cannot execute.
    package struct PlanError: Error, CustomStringConvertible {
        package let description: String
    }

    /// The maximum number of trackers in one run. Each takes 24 bytes.
    static let trackersMax = 64 << 20

    package init(_ plan: LoadPlan) throws {
        try Self.check(plan)
        self.plan = plan
        let hasLag = plan.groups.contains { ($0.publishing?.lag ?? 0) > 0 }
        let exchange = LoadExchange(
            plan, streamCount: hasLag ? plan.streamCount : 0,
            // External publishers may have started before this run.
            firstIntended: plan.clock?.firstStamp ?? (plan.streamCount > 0 ? apus_boot_clock() : 0))
        self.exchange = exchange
        let tls = try plan.groups.map { try $0.makeContexts(plan.target, plan.shard) }
        var options = LoopOptions(poller: plan.poller, workers: plan.loops)
        // The broker may already be pinned, and the generator must not be forced onto the same CPU.
        options.pinsThreads = false
        options.outputHigh = plan.outputMax
        options.outputLow = 0
        // Only clients that reconnect can exceed this.
        options.tls.orderedStepsMax = plan.openingMax
        options.tls.handshakesMax =
            plan.routes == nil
            ? max(plan.openingMax, 1) + 1 : Int(clamping: DescriptorLimit.raise())
        // Otherwise a storm's handshakes would count in the latency of the connected clients.
        options.tls.schedulesOutgoing = plan.routes != nil
        let payload = plan.groups.compactMap { $0.publishing?.payloadBytes }.max() ?? 0
        options.inputLimit = max(payload * 2, 0) + (1 << 20)
        loops = try LoopGroup(options: options, listeners: []) { loop in
            LoadWorker(plan, exchange, tls: tls, on: loop)
        }
    }

    deinit { if !isFinished { loops.stop(); loops.join() } }

    private static func check(_ plan: LoadPlan) throws(PlanError) {
        guard !Interruption.hasOccurred else { throw PlanError(description: "interrupted") }
        for (index, group) in plan.groups.enumerated()
        where (1..<max(group.count, 1)).contains(plan.target(of: index).logins.count) {
            throw PlanError(
                description: "there are fewer credentials than the \(group.count) clients")
        }
        guard plan.loops > 0, plan.loops <= 64 else {
            throw PlanError(description: "--loops must be between 1 and 64, not \(plan.loops)")
        }
        guard !plan.target.addresses.isEmpty else {
            throw PlanError(description: "no broker address; set --host")
        }
        guard plan.streamCount < MessageStamp.streamsMax else {
            throw PlanError(description: "publishers must be below \(MessageStamp.streamsMax)")
        }
        guard plan.groups.allSatisfy({ $0.publishing?.topicsEach ?? 1 <= TopicCounter.topicsMax })
        else {
            throw PlanError(
                description: "--topics must be at most \(TopicCounter.topicsMax) per publisher")
        }
        let layouts = (0..<plan.loops).map { WorkerLayout(plan, loop: $0) }
        guard layouts.reduce(0, { $0 + $1.trackerCount }) <= trackersMax else {
            throw PlanError(
                description: "too many publisher-subscriber pairs to track; use fewer clients")
        }
        let clients = plan.groups.filter { $0.owner == nil }.reduce(0) { sum, group in
            let connected = Int(Double(group.count) * group.connectedPercent / 100)
            let share = plan.shard.share(of: group.count)
            let own = max(connected - share.lowerBound, 0)
            return sum + min(share.count, own + plan.openingMax * plan.loops)
        }
        guard clients + 64 <= DescriptorLimit.raise() else {
            throw PlanError(
                description: "\(clients) clients exceed the open file limit; raise ulimit -n")
        }
    }

    // MARK: Commands

    package func open(_ group: Int, perSecond: Double, forgets: Bool = false) {
        give(.open(group: group, perSecond: perSecond, start: now, forgets: forgets))
    }

    package func publish(_ group: Int, _ round: PublishRound) {
        give(.publish(group: group, round))
    }

    /// Returns once the counters include the last message of the group.
    package func pause(_ group: Int) { perform(.pause(group: group)) }

    package func measure(from: Instant, until: Instant) {
        give(.measure(from: from, until: until))
    }

    package func close(_ group: Int, isAbrupt: Bool) {
        give(.close(group: group, isAbrupt: isAbrupt))
    }

    /// Returns when every loop has carried the command out.
    func perform(_ command: LoadCommand) {
        give(command)
        let count = exchange.commands.withLock { $0.count } * plan.loops
        wait(.seconds(60)) { counters.commands >= count }
    }

    func give(_ command: LoadCommand) {
        exchange.commands.withLock { $0.append(command) }
        for handle in loops.handles { _ = handle.post([0]) }
    }

    // MARK: Observing

    package var now: Instant { Instant(nanoseconds: apus_boot_clock()) }

    package var counters: LoadCounters {
        LoadCounters.sum(
            exchange.counters, loops: plan.loops, stride: LoadExchange.counterStride)
    }

    /// The clients of a scenario's group that are meant to be ready, and are still trying.
    func pending(_ group: Int) -> Int { Int(truncatingIfNeeded: exchange.pending.load(group)) }

    /// Failure messages, most frequent first.
    package var failures: [(text: String, count: Int)] {
        exchange.failures.withLock { Array($0) }
            .map { (text: $0.key, count: $0.value) }
            .sorted { ($1.count, $0.text) < ($0.count, $1.text) }
    }

    /// The latencies since the last call.
    func takeSample() -> SampleBox {
        give(.sample)
        wait(.seconds(2)) { exchange.samples.withLock { $0.loops } >= plan.loops }
        return exchange.samples.withLock { box in
            defer { box = SampleBox() }
            return box
        }
    }

    /// Waits until the condition holds. Returns false on timeout.
    @discardableResult
    package func wait(_ limit: Duration, until condition: () -> Bool) -> Bool {
        let deadline = now + limit
        while !condition() {
            if now >= deadline { return condition() }
            BlockingPool.pause(.milliseconds(2))
        }
        return true
    }

    /// Sleeps until the deadline. Unlike `wait`, it does not poll, so it takes no core from the
    /// broker or the loops during a measurement.
    package func pass(until deadline: Instant) {
        while case let rest = deadline - now, rest > .zero, !Interruption.hasOccurred {
            BlockingPool.pause(min(rest, .seconds(1)))
        }
    }

    // MARK: Finishing

    /// Closes all clients, stops the loops, and combines their results.
    package func finish() -> LoadOutcome {
        give(.finish)
        loops.join()
        isFinished = true
        return takeResults()
    }

    /// The results of a scenario so far.
    func audit() -> LoadOutcome {
        perform(.audit)
        return takeResults()
    }

    /// The tallies of a scenario so far, by loop, stage and group.
    func stageTallies() -> [[[GroupTally]]] {
        perform(.tally)
        return exchange.stageTallies.withLock { Swift.exchange(&$0, with: []) }
    }

    /// The groups of a scenario that have waited in vain for their first message.
    func starvedGroups() -> [Int] {
        perform(.findStarved)
        return exchange.starved.withLock { Swift.exchange(&$0, with: [:]) }.filter(\.value).keys
            .sorted()
    }

    private func takeResults() -> LoadOutcome {
        let results = exchange.results.withLock { Swift.exchange(&$0, with: []) }
        var outcome = LoadOutcome(results, of: plan, failures: failures)
        outcome.negotiated = exchange.negotiated.withLock { $0.sorted() }
        return outcome
    }
}
