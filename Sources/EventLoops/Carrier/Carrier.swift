import Base
import CLinux

/// The thread that runs all loops of a group while their load is light. Waking a thread costs more
/// than handling a message, and a message passes several loops.
///
/// ```
///   released:  loop 0  -turn-turn-.                               .-turn-turn-
///              loop 1  --turn--turn-.                             .--turn-turn
///   carried:   carrier            '-'-| 0 1 cluster |--| 1 0 1 |--'
/// ```
/// `CarrierPolicy` decides, `CarriedLoops` runs the turns, and each loop's `Custody` says which
/// thread owns it. The carrier is not pinned to a processor.
///
/// Shared by the loops' threads, which enrol, and the thread that stops the group.
final class Carrier: @unchecked Sendable {
    /// The first worker may be in a long turn, or may have stopped.
    private static var handOverTimeMax: Int64 { 100_000_000 }

    private let fabric: MailFabric
    private let options: LoopOptions
    /// The number of loops that can be carried: the workers, and possibly the cluster loop.
    private let count: Int
    /// By loop, 0 until it has enrolled: its address, and its thread's CPU clock.
    private let loops: AtomicCells
    private let clocks: AtomicCells
    /// 1 once the carrier's thread must exit.
    private let ending = UnsafeMutablePointer<UInt32>.allocate(capacity: 1)

    /// Fails if the options forbid a carrier, or if it would have only one loop.
    init?(_ fabric: MailFabric, _ options: LoopOptions) {
        let count = options.carriesClusterLoop ? options.loops : options.workers
        self.fabric = fabric
        self.options = options
        self.count = count
        loops = AtomicCells(count: count)
        clocks = AtomicCells(count: count)
        ending.initialize(to: 0)
        guard options.carrier != .never, count > 1 else { return nil }
    }

    deinit { ending.deallocate() }

    /// Called on a loop's thread before its first turn.
    func enrol(_ loop: EventLoop) {
        let index = Int(loop.worker.rawValue)
        guard index < count else { return }
        let address = UInt(bitPattern: Unmanaged.passUnretained(loop).toOpaque())
        loops.publish(index, UInt64(address))
        clocks.publish(index, UInt64(truncatingIfNeeded: loop.threadClock))
    }

    /// Ends `run`. Call it after the loops have exited.
    func end() {
        _ = apus_atomic_exchange_u32(ending, 1)
        apus_futex_wake(ending)
    }

    /// The body of the carrier's thread.
    func run() {
        var policy = CarrierPolicy(options.carrier)
        var hold = policy.holdMin
        while true {
            let before = (time: System.now, cpu: loopNanoseconds)
            guard wait(until: before.time + hold) else { return }
            let cpu = loopNanoseconds &- before.cpu
            let isLight = policy.isLight(cpu: cpu, in: System.now - before.time)
            hold = (isLight ? carry(&policy) : nil) ?? policy.holdMin
        }
    }

    /// The CPU time of the loops' own threads. It falls when one of them exits.
    private var loopNanoseconds: UInt64 {
        (0..<count).reduce(0) { sum, index in
            let clock = clocks.load(index)
            return clock == 0 ? sum : sum &+ apus_cpu_time(Int32(truncatingIfNeeded: clock))
        }
    }

    /// Returns false if the thread must exit.
    private func wait(until end: Instant) -> Bool {
        while apus_atomic_load_u32(ending) == 0 {
            let time = end.nanoseconds(since: System.now)
            if time == 0 { return true }
            apus_futex_wait(ending, 0, Int64(clamping: time))
        }
        return false
    }

    /// Carries the loops until they must be released. Returns for how long, if that matters.
    private func carry(_ policy: inout CarrierPolicy) -> Duration? {
        let handles = fabric.handles.prefix(count)
        defer { for handle in handles { handle.custody.release() } }
        // The carrier sleeps in place of the first worker's thread, so it needs that loop first.
        // The others stay on their threads until they have finished a turn.
        call(handles[0])
        handles[0].custody.awaitHandOver(atMost: Self.handOverTimeMax)
        guard let first = carriedLoop(0) else { return nil }
        handles.dropFirst().forEach(call)
        let carried = CarriedLoops(first, count: count, policy, find: carriedLoop)
        defer { policy = carried.policy }
        return carried.run()
    }

    private func call(_ handle: LoopHandle) {
        handle.custody.call()
        handle.requestTurn()
    }

    /// Nil unless the loop's thread has handed it over. That thread keeps the loop alive.
    private func carriedLoop(_ index: Int) -> EventLoop? {
        guard fabric.handles[index].custody.isCarried,
            let address = UnsafeRawPointer(bitPattern: UInt(loops.acquire(index)))
        else { return nil }
        return Unmanaged<EventLoop>.fromOpaque(address).takeUnretainedValue()
    }
}
