import Base
import CLinux

/// An event loop. It holds its connections, timers and mail, and defines the order of the steps in
/// a turn.
///
/// ```
///   turn:  sleep or poll -> clocks -> signals, mail -> drained output -> events -> deferred reads
///          -> busy sockets -> timers -> TLS handshakes -> closed connections -> turnEnding
///          -> push mail -> flush dirty sockets -> file write
/// ```
/// One thread at a time runs the loop and calls its handler: the thread that created it, or the
/// `Carrier`. A handler must therefore keep nothing in thread-local storage between turns.
///
/// It decides when bytes are read, delivered and sent, but does not interpret them. `LoopOptions`
/// holds its bounds. Other files implement input, output, accepting, closing, the pipeline between
/// sockets and handler, and waiting.
package final class EventLoop {
    /// Buffered input of up to this many bytes is copied in front of the next read.
    static let smallTailMax = 16 * 1024

    /// The kinds of timers in the wheel.
    enum TimerKind: UInt32 {
        case handler = 0
        /// A connection's own deadline; the token is its id.
        case connection = 1
        /// Resumes accepting. The token is the listener's number.
        case accept = 2
        /// Client certificates are rechecked; the token is the next connection's index.
        case certificates = 3
    }

    /// A listener of this loop.
    struct Listener {
        var descriptor: Int32
        var address: PeerAddress
        var isPaused: Bool
        /// True once the listener accepts connections and the loop watches it.
        var isOpen: Bool
        /// See `ListenerOptions.isAlwaysOpen`.
        var isAlwaysOpen: Bool
        /// See `ListenerOptions.handshakeTime`.
        var handshakeTime: Duration?
        var proxy: ProxyOptions?
        var tls: TLSContextStore?
        /// See `ListenerOptions` for these three.
        var admitsBeforeProxyHeader: Bool
        var allowsHalfClose: Bool
        var plainTextRefusal: String?
        var untrustedPeers = UntrustedPeerGrace()

        /// The pipeline stage in which the listener's connections start.
        var firstStage: PipelineStage { proxy != nil ? .proxy : tls != nil ? .handshake : .open }
    }

    package let worker: WorkerIndex
    package let options: LoopOptions
    package let handle: LoopHandle
    let fabric: MailFabric
    let poller: Poller
    let tls: TLSEngine
    var certificateWalk = CertificateWalk()
    /// Behind a pointer for the same reason as `state`.
    let handshakes: UnsafeMutablePointer<HandshakeSchedule>
    /// The CPU clock of the loop's own thread.
    let threadClock = apus_own_cpu_clock()
    /// The buffer of the reads that are not batched.
    let readBuffer: UnsafeMutableRawPointer
    /// All mutable state. It is behind a pointer because the runtime exclusivity checks on a
    /// class's stored properties cost more than the work itself: an append takes 55 ns with them
    /// and 10 ns without.
    let state: UnsafeMutablePointer<LoopState>

    /// Must be called on the thread that will run the loop. The loop takes ownership of its copy of
    /// each of the `listeners`.
    package convenience init(
        worker: WorkerIndex, fabric: MailFabric, options: LoopOptions, poller kind: PollerKind,
        listeners bound: [BoundListener]
    ) throws(LoopError) {
        options.check()
        self.init(
            worker: worker, fabric: fabric, options: options, opened: try Poller(kind, options),
            listeners: bound)
    }

    /// Takes over a poller.
    init(
        worker: WorkerIndex, fabric: MailFabric, options: LoopOptions, opened poller: Poller,
        listeners bound: [BoundListener]
    ) {
        self.poller = poller
        self.worker = worker
        self.options = options
        self.fabric = fabric
        handle = fabric.handles[Int(worker.rawValue)]
        let own = bound.map { $0.listener(forCopy: Int(worker.rawValue)) }
        tls = TLSEngine(options.tls)
        handshakes = .allocate(capacity: 1)
        handshakes.initialize(
            to: HandshakeSchedule(queue: HandshakeQueue(options.tls)))
        readBuffer = .allocate(byteCount: options.readSize, alignment: 16)
        state = .allocate(capacity: 1)
        state.initialize(
            to: LoopState(
                connectionsMax: options.connectionsMax,
                mailbox: Mailbox(fabric: fabric, worker: worker),
                listeners: own))
        poller.watchWake(handle.wakeDescriptor)
        for number in listeners.indices where listeners[number].isOpen { watchListener(number) }
    }

    deinit {
        handshakes.deinitialize(count: 1)
        handshakes.deallocate()
        readBuffer.deallocate()
        state.deinitialize(count: 1)
        state.deallocate()
    }

    package var pollerKind: PollerKind { poller.kind }
    /// The number of connections that the loop holds, including those that are still closing.
    package var connectionCount: Int { table.count }
    /// The total size of the pooled blocks that connections and mail currently hold.
    package var blockBytes: Int { pool.bytesInUse }
    /// The number of queued output segments, and the size of a connection record.
    package var outputSegmentCount: Int { segments.count }
    package static var recordSize: Int { MemoryLayout<ConnectionRecord>.stride }
    /// Whether the loop would sleep now, because no work is left over from this turn.
    package var isIdle: Bool { !hasWork }

    /// Makes the loop run another turn without sleeping.
    package func requestTurn() { wantsTurn = true }

    /// Limits the next sleep to `deadline`. This has the precision of the kernel's clock, whereas a
    /// timer fires about a millisecond late. It applies to the next sleep only, and the earliest
    /// requested deadline wins.
    package func requestTurn(by deadline: Instant) {
        state.pointee.turnDeadline = min(state.pointee.turnDeadline, deadline)
    }

    /// Stops the loop after this turn. Every connection is then closed and reported.
    package func stop() { isStopping = true }

    // MARK: Turns

    /// Sets the loop's handler and calls its `started`.
    package func attach(_ handler: any LoopHandler) {
        self.handler = handler
        handler.started(self)
    }

    /// Runs turns until `stop` is called, then closes all connections.
    func run() {
        while !isStopping {
            turn(waitingAtMost: nil)
            if handle.custody.isCalled, !isStopping { handOver() }
        }
        shutDown()
    }

    /// Runs one turn. Waits for work for at most `limit`, or indefinitely if `limit` is nil.
    package func turn(waitingAtMost limit: Duration?) {
        let wait = awaitWork(&state.pointee.wakeUps, atMost: limit)
        // Such a turn finishes a commit.
        if wait == .interrupted { markMailUrgent() }
        readClocks()
        state.pointee.wakeUps.beginTurn(at: now, hasWaited: wait == .complete, reads: readCount)
        work(hasPolled: wait != .interrupted)
    }

    /// The part of a turn that follows the wait.
    func work(hasPolled: Bool) {
        state.pointee.hasPolled = hasPolled
        counters.turns += 1
        wantsTurn = false
        state.pointee.turnDeadline = .distantFuture
        if handle.hasPendingSignals { takePendingSignals() }
        drainMail()
        // After a sleep the CPU caches are cold, so even a call that finds no work is costly.
        if !drained.isEmpty { reportDrained() }
        if !datagramSockets.isEmpty { readRemainingDatagrams() }
        state.pointee.reads.beginTurn(
            bytesIn: state.pointee.counters.bytesIn, budget: options.busyBytesPerTurn)
        handleEvents()
        if !ready.isEmpty { handleReady() }
        if !busy.isEmpty { readBusy() }
        timers.advance(to: now)
        if timers.hasDue { fireTimers() }
        if !handshakes.pointee.queue.isEmpty { runHandshakes() }
        if !closing.isEmpty { reportClosing() }
        if state.pointee.pendingWrite?.collect() == true { state.pointee.pendingWrite = nil }
        state.pointee.handler?.turnEnding()
        pushMail()
        if !state.pointee.writes.isEmpty { flushDirty() }
        if !retiredScratch.isEmpty { freeRetiredScratch() }
        state.pointee.pendingWrite?.submit(onKernelThread: isCarried)
        if !state.pointee.moves.leaving.isEmpty { sendLeavingConnections() }
        measureTurn()
    }

    @inline(__always)
    func readClocks() {
        now = System.now
        wallTime = state.pointee.wallClock.time(at: now) { System.wallTime }
    }

    private func takePendingSignals() {
        let pendingSignals = handle.takePendingSignals()
        if pendingSignals.isEmpty { return }
        if pendingSignals.contains(.mail) {
            for mail in handle.takeMail() {
                counters.mailBlocksIn += 1
                mail.withUnsafeBytes { handler?.mail($0, from: .outside) }
            }
        }
        if pendingSignals.contains(.connections) { handle.takeConnections().forEach(adopt) }
        if pendingSignals.contains(.open) { openListeners() }
        if pendingSignals.contains(.recheck) { beginCertificateRecheck() }
        if pendingSignals.contains(.drain), !isDraining {
            isDraining = true
            closeListeners { !$0.isAlwaysOpen }
            handler?.draining()
        }
        if pendingSignals.contains(.stop) { isStopping = true }
    }

    private func handleEvents() {
        let count = poller.takeEvents()
        if count >= SocketRing.batchMin, let ring = poller.ring {
            handleEvents(count, through: ring)
        } else {
            for position in 0..<count { handle(poller.event(at: position)) }
        }
        // The kernel may have further events, so the loop must not pause.
        if count >= poller.eventsMax { wantsTurn = true }
        if count >= min(poller.eventsMax, EarlyReads.eventsMin) { readEarly() }
    }

    @inline(__always)
    func handle(_ event: PollEvent) {
        switch event {
        case .ready(let id, let read, let write, let ended):
            handleReadiness(id, read: read, write: write, ended: ended)
        case .acceptable(let listener): acceptAll(listener)
        case .datagrams(let socket): readDatagrams(socket)
        case .woken: counters.wakes += 1
        case .written: break
        }
    }

    private func fireTimers() {
        var budget = options.timersPerTurn
        while budget > 0, let due = timers.popDue() {
            budget -= 1
            counters.timersFired += 1
            switch TimerKind(rawValue: due.kind) {
            case .handler: handler?.fired(due.token)
            case .connection: connectionDeadline(ConnectionID(rawValue: due.token))
            case .accept: resumeAccepting(Int(due.token))
            case .certificates: recheckCertificates()
            case nil: invariant(false, "timer of unknown kind \(due.kind)")
            }
        }
    }

    private func measureTurn() {
        let spent = System.now.nanoseconds(since: now)
        counters.turnLast = spent
        counters.turnLongest = max(counters.turnLongest, spent)
        let eighth = spent / 8
        counters.turnAverage = counters.turnAverage - counters.turnAverage / 8 + eighth
        counters.poolInUse = pool.bytesInUse &- mailbox.sentBalance
        counters.poolKept = pool.bytesKept
    }

    // MARK: Handler timers

    /// Schedules a call to `fired(token)`. The timer never fires before `deadline`. On an idle loop
    /// it fires at most about a millisecond late.
    package func schedule(at deadline: Instant, token: UInt64) -> TimerID {
        timers.schedule(at: deadline, token: token, kind: TimerKind.handler.rawValue)
    }

    package func cancel(_ timer: TimerID) { timers.cancel(timer) }

    // MARK: Mail

    /// Reserves `count` bytes in this turn's mail block for `worker`. Call `commitMail` next.
    package func reserveMail(_ count: Int, to worker: WorkerIndex) -> UnsafeMutableRawPointer {
        mailbox.reserve(count, to: worker, pool: &pool)
    }

    /// Adds the first `count` reserved bytes to the mail block.
    package func commitMail(_ count: Int, to worker: WorkerIndex) {
        mailbox.commit(count, to: worker)
    }

    /// Adds bytes to this turn's block of mail to `worker`, which may be this loop itself.
    package func appendMail(_ bytes: UnsafeRawBufferPointer, to worker: WorkerIndex) {
        guard let start = bytes.baseAddress else { return }
        reserveMail(bytes.count, to: worker).copyMemory(from: start, byteCount: bytes.count)
        commitMail(bytes.count, to: worker)
    }

    /// The number of bytes held back because the ring to `worker` is full. Callers use this for
    /// backpressure: they should reject work instead of sending `worker` more requests.
    package func mailBacklog(to worker: WorkerIndex) -> Int { mailbox.backlog(to: worker) }

    package var largestMailBacklog: Int {
        guard mailbox.isBlocked else { return 0 }
        return (0..<mailbox.workers).reduce(0) { max($0, mailBacklog(to: WorkerIndex(UInt16($1)))) }
    }

    /// The number of bytes for `worker` that it has not handled yet, in the ring or held back.
    package func mailInTransit(to worker: WorkerIndex) -> Int { mailbox.inTransit(to: worker) }

    private func drainMail() {
        let pauses = state.pointee.wakeUps.isActive
        for sender in 0..<mailbox.workers {
            // Limit blocks and bytes, so that a busy sender cannot starve the loop.
            var budget = options.mailRingCapacity
            var bytes = 0
            while budget > 0, bytes < options.mailBytesPerTurn,
                let block = mailbox.pop(from: sender)
            {
                budget -= 1
                bytes &+= block.count
                counters.mailBlocksIn += 1
                handler?.mail(block.bytes, from: WorkerIndex(UInt16(sender)))
                mailbox.recordHandled(block, from: sender)
                pool.give(block.base, capacity: block.capacity)
            }
            if budget == 0 || bytes >= options.mailBytesPerTurn { wantsTurn = true }
            // A loop without pauses may finish a commit in any turn.
            if bytes > 0, !pauses, sender == options.workers { markMailUrgent() }
        }
    }

    private func pushMail() {
        let own = Int(worker.rawValue)
        let handles = fabric.handles
        let isUrgent = exchange(&state.pointee.isMailUrgent, with: false)
        var woken: UInt64 = 0
        mailbox.push(ringBytesMax: options.mailRingBytes, &counters) { target in
            if target == own, !isCarried { return }
            if target == options.workers, isCarried {
                state.pointee.carried.hasMailedClusterLoop = true
            } else if handles[target].wake(isUrgent: isUrgent) {
                woken += 1
            }
        }
        counters.wakesSent += woken
    }
}
