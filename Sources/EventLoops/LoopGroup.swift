import Base
import CLinux

/// Manages a node's event loops: starts their threads, opens their listeners and stops them.
///
/// Created and used by the thread that starts the node. The loops own all other state. The group
/// runs `LoopOptions.workers` threads, plus one for the optional cluster loop.
package final class LoopGroup {
    /// The poller in use and, if the loops fell back to epoll, the reason.
    package private(set) var pollerKind: PollerKind
    package private(set) var pollerReason: String?
    /// One handle per loop, for use by other threads.
    package var handles: [LoopHandle] { fabric.handles }
    /// The bound address of each listener, including a kernel-chosen port, in the order of the
    /// options.
    package let addresses: [ListenerAddress]

    private let fabric: MailFabric
    private var threads: [UInt64] = []
    private var bound: [BoundListener]

    /// Binds the listeners, opens them unless `LoopOptions.opensLater` is set, and starts the
    /// loops. `makeHandler` is called on each loop's thread.
    package init(
        options: LoopOptions, listeners: [ListenerOptions],
        makeHandler: @escaping @Sendable (EventLoop) -> any LoopHandler
    ) throws(LoopError) {
        options.check()
        (pollerKind, pollerReason) = try Poller.resolve(options.poller)
        fabric = try MailFabric(
            workers: options.loops, ringCapacity: options.mailRingCapacity)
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
            throw error
        }
        self.bound = bound
        addresses = bound.map(\.address)
        let agreement = PollerAgreement(pollerKind, options)
        for worker in 0..<options.loops {
            let start = LoopStart(
                worker: WorkerIndex(UInt16(worker)), fabric: fabric, options: options,
                poller: agreement, listeners: worker < options.workers ? bound : [],
                makeHandler: makeHandler)
            threads.append(try start.startThread())
        }
        guard let failure = agreement.awaitFailure() else { return }
        guard agreement.allowsFallback else {
            for listener in bound { listener.close() }
            join()
            throw failure
        }
        (pollerKind, pollerReason) = (.epoll, failure.description)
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
private final class LoopStart: @unchecked Sendable {
    let worker: WorkerIndex
    let fabric: MailFabric
    let options: LoopOptions
    let poller: PollerAgreement
    let listeners: [BoundListener]
    let makeHandler: @Sendable (EventLoop) -> any LoopHandler

    init(
        worker: WorkerIndex, fabric: MailFabric, options: LoopOptions, poller: PollerAgreement,
        listeners: [BoundListener],
        makeHandler: @escaping @Sendable (EventLoop) -> any LoopHandler
    ) {
        self.worker = worker
        self.fabric = fabric
        self.options = options
        self.poller = poller
        self.listeners = listeners
        self.makeHandler = makeHandler
    }

    /// Returns the thread's handle for joining.
    func startThread() throws(LoopError) -> UInt64 {
        var thread: UInt64 = 0
        let argument = Unmanaged.passRetained(self)
        let result = apus_start_thread(
            { argument in
                let start = Unmanaged<LoopStart>.fromOpaque(argument.unsafelyUnwrapped)
                start.takeRetainedValue().run()
                return nil
            }, argument.toOpaque(), &thread)
        guard result == 0 else {
            argument.release()
            throw .cannotStart(reason: "pthread_create: " + System.describe(-result))
        }
        return thread
    }

    private func run() {
        let isWorker = Int(worker.rawValue) < options.workers
        apus_name_thread(isWorker ? "\(options.threadName)-\(worker.rawValue)" : "cluster")
        apus_be_punctual()
        if options.pinsThreads, isWorker {
            let position = Int(worker.rawValue) % LoopGroup.processorCount
            _ = apus_pin_thread(apus_allowed_cpu(Int32(position)))
        }
        guard let opened = poller.open(for: worker) else { return }
        let loop = EventLoop(
            worker: worker, fabric: fabric, options: options, opened: opened, listeners: listeners)
        loop.attach(makeHandler(loop))
        loop.run()
    }
}
