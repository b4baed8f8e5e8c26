import Base
import CLinux

/// Runs the turns of a `Carrier`'s loops, from their hand-over to their release.
///
/// ```
///   round:  pause or sleep -> poll -> | workers with input, mail or a timer | cluster loop |
///                                     '------------ again, while they mail each other ------'
/// ```
/// The cluster loop runs last, so that one write takes the entries of all workers. Mail among the
/// loops needs no system call. They share one pause, with the longest interval that any has set.
///
/// It sleeps in `ppoll` on the workers' epoll sets. Nesting them in another set would be cheaper
/// for each sleep, but the kernel visits every socket of a set when it is added.
///
/// Owned by the carrier's thread.
final class CarriedLoops: WorkSource {
    /// What the carrier knows about a loop without touching its state, which may be cold.
    private struct Member {
        /// Nil until the loop's thread has handed it over.
        var loop: EventLoop?
        var deadline = Instant.distantFuture
        var hasWork = false
        var isMailBlocked = false
        /// See `Poller.isDeferring`.
        var isDeferring = false
        /// Whether the loop needs a turn in this round even without mail.
        var isDue = false
        /// `State.polls` at its last turn.
        var polls: UInt64 = 0
        /// Its interval in nanoseconds.
        var interval: Int64 = 0
    }

    private struct State {
        var policy: CarrierPolicy
        var wakeUps: WakeUpLimit
        var polls: UInt64 = 0
        /// Whether this round has begun with a poll.
        var hasPolled = false
        var reads: UInt64 = 0
        /// Whether the last round has ended with mail left.
        var isBehind = false
        var isClusterLoopMailed = false
        var isReleasing = false
        var hold: Duration?
        /// The worker that runs first in this round, and so gets the new connections of a listener
        /// that all share. It is random, because a rotation could fall into step with the clients.
        var firstWorker = 0
        var random = SeededRandom(seed: 1)
    }

    /// How often the workers run before the cluster loop does, and how often that is repeated,
    /// before the sockets are polled again.
    private static var passesMax: Int { 3 }
    /// A loop's interval delays all others, so the loop has a turn in which to review it at least
    /// this often. In nanoseconds.
    private static var intervalLifetime: UInt64 { 250_000_000 }

    private let first: EventLoop
    private let count: Int
    private let workers: Int
    private let find: (Int) -> EventLoop?
    private let mail: MailFlags
    private let clock = apus_own_cpu_clock()
    private let members: UnsafeMutableBufferPointer<Member>
    /// The workers' epoll sets, and then the ring of a pending write.
    private let watches: UnsafeMutablePointer<apus_watch>
    /// Behind a pointer for the same reason as `EventLoop.state`.
    private let state: UnsafeMutablePointer<State>

    /// `find` returns a loop once it has been handed over.
    init(
        _ first: EventLoop, count: Int, _ policy: CarrierPolicy,
        find: @escaping (Int) -> EventLoop?
    ) {
        self.first = first
        self.count = count
        self.find = find
        workers = first.options.workers
        mail = first.handle.mailFlags
        members = .allocate(capacity: count)
        members.initialize(repeating: Member())
        watches = .allocate(capacity: workers + 1)
        let unused = apus_watch(descriptor: -1, wanted: 0, found: 0)
        watches.initialize(repeating: unused, count: workers + 1)
        state = .allocate(capacity: 1)
        state.initialize(to: State(policy: policy, wakeUps: WakeUpLimit(loops: count)))
    }

    deinit {
        members.deinitialize()
        members.deallocate()
        watches.deallocate()
        state.deinitialize(count: 1)
        state.deallocate()
    }

    var policy: CarrierPolicy { state.pointee.policy }

    /// Returns when the loops must go back to their threads, with the time for which they stay.
    func run() -> Duration? {
        state.pointee.policy.beginCarrying(at: System.now, cpu: apus_cpu_time(clock))
        adopt(0)
        members[0].hasWork = true
        while !state.pointee.isReleasing {
            let wait = awaitWork(&state.pointee.wakeUps, atMost: state.pointee.policy.sleepMax)
            let now = System.now
            state.pointee.wakeUps.beginTurn(
                at: now, hasWaited: wait == .complete, reads: state.pointee.reads)
            let isGathering = state.pointee.wakeUps.isActive
            state.pointee.policy.beginRound(at: now, isGathering: isGathering) {
                apus_cpu_time(clock)
            }
            recordWork(until: now)
            state.pointee.hasPolled = wait != .interrupted
            markDue(at: now)
            runRound()
        }
        for member in members { member.loop?.setCarried(false) }
        return state.pointee.hold
    }

    private func adopt(_ index: Int) {
        guard let loop = find(index) else { return }
        loop.setCarried(true)
        members[index].loop = loop
        if index < workers { watches[index].descriptor = loop.poller.descriptor }
    }

    // MARK: Rounds

    /// A loop's own work waits for the next round, because it may be one slice of a long task.
    private func markDue(at now: Instant) {
        for index in 0..<count
        where members[index].hasWork || members[index].isMailBlocked
            || members[index].deadline <= now
        {
            members[index].isDue = true
        }
        if pendingWrite?.hasCompleted == true { members[workers].isDue = true }
    }

    private func runRound() {
        state.pointee.isBehind = false
        state.pointee.firstWorker = state.pointee.random.below(workers)
        // The results of a finished write let the workers run once instead of twice.
        if count > workers, members[workers].isDue, pendingWrite != nil { _ = runTurn(workers) }
        for _ in 0..<Self.passesMax {
            var passes = 0
            while passes < Self.passesMax, runWorkers() { passes += 1 }
            if !runClusterLoop(), passes < Self.passesMax { return }
        }
        state.pointee.isBehind = mail.isAnySet
    }

    /// Returns whether any worker had a turn.
    private func runWorkers() -> Bool {
        var hasRun = false
        let first = state.pointee.firstWorker
        for index in first..<workers where runTurn(index) { hasRun = true }
        for index in 0..<first where runTurn(index) { hasRun = true }
        return hasRun
    }

    /// Wakes the cluster loop if it has mail. Returns whether it had a turn on this thread.
    private func runClusterLoop() -> Bool {
        if exchange(&state.pointee.isClusterLoopMailed, with: false),
            first.fabric.handles[workers].wake(isUrgent: false)
        {
            first.counters.wakesSent += 1
        }
        return count > workers && runTurn(workers)
    }

    /// Returns false if the loop needs no turn.
    @inline(__always)
    private func runTurn(_ index: Int) -> Bool {
        guard !state.pointee.isReleasing, mail.take(index) || members[index].isDue else {
            return false
        }
        members[index].isDue = false
        if members[index].loop == nil { adopt(index) }
        guard let loop = members[index].loop else { return false }
        runTurn(of: loop, index)
        return true
    }

    private func runTurn(of loop: EventLoop, _ index: Int) {
        let readsBefore = loop.readCount
        let pollsBefore = exchange(&members[index].polls, with: state.pointee.polls)
        let hasPolled = pollsBefore != state.pointee.polls && state.pointee.hasPolled
        if loop.runCarriedTurn(hasPolled: hasPolled) { state.pointee.isClusterLoopMailed = true }
        state.pointee.reads &+= loop.readCount &- readsBefore
        members[index].deadline = loop.nextDeadline
        members[index].hasWork = loop.hasWork
        members[index].isMailBlocked = loop.isMailBlocked
        members[index].isDeferring = loop.poller.isDeferring
        let interval = loop.state.pointee.wakeUps.intervalNanoseconds
        if exchange(&members[index].interval, with: interval) != interval { follow(interval) }
        if interval > 0 {
            let review = Instant(nanoseconds: loop.now.nanoseconds &+ Self.intervalLifetime)
            members[index].deadline = min(members[index].deadline, review)
        }
        // A loop shuts down on its own thread.
        if loop.isStopping { state.pointee.isReleasing = true }
        recordWork(until: Instant(nanoseconds: loop.now.nanoseconds &+ loop.turnLast))
    }

    private func recordWork(until now: Instant) {
        guard let hold = state.pointee.policy.recordWork(until: now, cpu: { apus_cpu_time(clock) })
        else { return }
        state.pointee.isReleasing = true
        state.pointee.hold = hold
    }

    /// Called when a loop has changed its interval.
    @inline(never)
    private func follow(_ interval: Int64) {
        state.pointee.wakeUps.interval = .nanoseconds(members.reduce(0) { max($0, $1.interval) })
        guard interval == 0 else { return }
        // An idle loop would not notice that the reason for its own interval has ended.
        for index in 0..<count where members[index].interval > 0 { mail.set(index) }
    }

    // MARK: WorkSource

    var handle: LoopHandle { first.handle }
    var hasWork: Bool { state.pointee.isBehind || members.indices.contains { members[$0].hasWork } }
    var hasMail: Bool { mail.isAnySet }
    var isMailBlocked: Bool { members.indices.contains { members[$0].isMailBlocked } }
    var readCount: UInt64 { state.pointee.reads }
    var pendingWrite: WriteRing? { count > workers ? members[workers].loop?.pendingWrite : nil }

    var nextDeadline: Instant {
        members.indices.reduce(.distantFuture) { min($0, members[$1].deadline) }
    }

    func recordPause() { first.recordPause() }

    func poll(_ nanoseconds: Int64) {
        state.pointee.polls += 1
        watches[workers].descriptor = pendingWrite?.descriptor ?? -1
        if workers == 1, watches[workers].descriptor < 0 { return collectEvents(0, nanoseconds) }
        let deferring = members.indices.first { members[$0].isDeferring }
        let time = deferring.flatMap { members[$0].loop?.poller.sleepTime(nanoseconds) }
        let isAnyReadable =
            apus_await_readable(watches, Int32(workers + 1), time ?? nanoseconds) > 0
        for index in 0..<workers {
            if isAnyReadable, watches[index].found != 0 {
                collectEvents(index, 0)
            } else if members[index].isDeferring, let poller = members[index].loop?.poller {
                poller.pollDeferred()
                if poller.keepsEvents() { members[index].isDue = true }
            }
        }
    }

    private func collectEvents(_ index: Int, _ nanoseconds: Int64) {
        guard let poller = members[index].loop?.poller else { return }
        poller.wait(nanoseconds)
        if poller.keepsEvents() { members[index].isDue = true }
    }
}
