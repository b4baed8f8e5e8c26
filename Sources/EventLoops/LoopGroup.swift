import Base
import CLinux

/// Manages a node's event loops: starts their threads, opens their listeners and stops them.
///
/// Created and used by the thread that starts the node. The loops own all other state. The group
/// runs `LoopOptions.workers` threads, plus one each for the optional cluster loop and `Carrier`.
package final class LoopGroup {
    /// The poller in use and, if the loops fell back to epoll, the reason.
    package let pollerKind: PollerKind
    package let pollerReason: String?
    /// One handle per loop, for use by other threads.
    package var handles: [LoopHandle] { fabric.handles }
    /// The bound address of each listener, including a kernel-chosen port, in the order of the
    /// options.
    package let addresses: [ListenerAddress]

    private let fabric: MailFabric
    private var threads: [UInt64] = []
    private var carrier: (carrier: Carrier, thread: UInt64)?
    private var bound: [BoundListener]

    /// Binds the listeners, opens them unless `LoopOptions.opensLater` is set, and starts the
    /// loops. `makeHandler` is called on each loop's thread.
    package init(
        options: LoopOptions, listeners: [ListenerOptions],
        makeHandler: @escaping @Sendable (EventLoop) -> any LoopHandler
    ) throws(LoopError) {
        options.check()
        fabric = try MailFabric(
            workers: options.loops, ringCapacity: options.mailRingCapacity)
        let (pollers, reason) = try Poller.open(options.loops, options)
        pollerKind = pollers[0].kind
        pollerReason = reason
        var bound: [BoundListener] = []
        do {
            for listener in listeners {
                bound.append(try BoundListener(listener, copies: options.workers))
            }
            for number in bound.indices
            where !options.opensLater || bound[number].options.isAlwaysOpen {
                try bound[number].open()
            }
        } catch {
            for listener in bound { listener.close() }
            for poller in pollers { poller.close() }
            throw error
        }
        self.bound = bound
        addresses = bound.map(\.address)
        let carrier = Carrier(fabric, options)
        for worker in 0..<options.loops {
            let start = LoopStart(
                worker: WorkerIndex(UInt16(worker)), fabric: fabric, options: options,
                poller: pollers[worker], listeners: worker < options.workers ? bound : [],
                carrier: carrier, makeHandler: makeHandler)
            threads.append(try LoopThread.start(start.run))
        }
        guard let carrier else { return }
        let thread = try LoopThread.start {
            apus_name_thread("carrier")
            carrier.run()
        }
        self.carrier = (carrier, thread)
    }

    /// Starts accepting connections. Needed only if `LoopOptions.opensLater` is set.
    package func open() throws(LoopError) {
        for number in bound.indices where !bound[number].isOpen { try bound[number].open() }
        for handle in handles { handle.requestOpen() }
    }

    /// Asks every loop to drain.
    package func drain() { for handle in handles { handle.requestDrain() } }

    /// Asks every loop to stop.
    package func stop() { for handle in handles { handle.requestStop() } }

    /// Waits until every loop's thread has exited.
    package func join() {
        for thread in threads { _ = apus_join_thread(thread) }
        threads = []
        // The carrier exits last, because the kernel cancels the write of a thread that exits.
        if let (carrier, thread) = carrier.take() {
            carrier.end()
            _ = apus_join_thread(thread)
        }
        for listener in bound { listener.removeFile() }
        bound = []
    }

    /// The number of processors that this process may run on.
    package static var processorCount: Int { max(Int(apus_allowed_cpu_count()), 1) }

    /// The default number of workers: the number of processors that the process may run on, capped
    /// by its cgroup's CPU quota (rounded up, at least one).
    package static var defaultWorkerCount: Int {
        guard let quota = ProcessorQuota.ofThisProcess else { return processorCount }
        return max(min(processorCount, quota), 1)
    }
}

/// The arguments of a loop's thread, handed over once when the thread starts.
private struct LoopStart {
    let worker: WorkerIndex
    let fabric: MailFabric
    let options: LoopOptions
    let poller: Poller
    let listeners: [BoundListener]
    let carrier: Carrier?
    let makeHandler: @Sendable (EventLoop) -> any LoopHandler

    func run() {
        let isWorker = Int(worker.rawValue) < options.workers
        apus_name_thread(isWorker ? "\(options.threadName)-\(worker.rawValue)" : "cluster")
        if options.pinsThreads, isWorker {
            let position = Int(worker.rawValue) % LoopGroup.processorCount
            _ = apus_pin_thread(apus_allowed_cpu(Int32(position)))
        }
        let loop = EventLoop(
            worker: worker, fabric: fabric, options: options, opened: poller, listeners: listeners)
        loop.attach(makeHandler(loop))
        carrier?.enrol(loop)
        loop.run()
    }
}

/// Passes its body to a new thread whose timers are punctual.
private final class LoopThread {
    private let body: () -> Void

    private init(_ body: @escaping () -> Void) { self.body = body }

    /// Returns the thread's handle for joining.
    static func start(_ body: @escaping () -> Void) throws(LoopError) -> UInt64 {
        var thread: UInt64 = 0
        let argument = Unmanaged.passRetained(LoopThread(body))
        let result = apus_start_thread(
            { argument in
                apus_be_punctual()
                let start = Unmanaged<LoopThread>.fromOpaque(argument.unsafelyUnwrapped)
                start.takeRetainedValue().body()
                return nil
            }, argument.toOpaque(), &thread)
        guard result == 0 else {
            argument.release()
            throw .cannotStart(reason: "pthread_create: " + System.describe(-result))
        }
        return thread
    }
}
