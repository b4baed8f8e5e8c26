import Base
import CLinux

/// The mail rings between the loops of a group. There is one ring per ordered pair of loops,
/// including each loop paired with itself.
///
/// ```
///   ring[from * W + to]:  block -> block -> ...      block: | count 8 | capacity 8 | mail ... |
/// ```
/// The loop that pops a block takes ownership of it. The fabric is created before the loops and
/// freed after they have stopped.
package final class MailFabric: Sendable {
    package let workers: Int
    package let handles: [LoopHandle]
    private let rings: [SPSCRing]
    /// For each ring, the bytes that its consumer has handled so far. Only the consumer writes its
    /// counter, and each counter has two cache lines to itself.
    private nonisolated(unsafe) let handled: UnsafeMutablePointer<UInt64>
    private static var counterStride: Int { 16 }

    package init(workers: Int, ringCapacity: Int) throws(LoopError) {
        self.workers = workers
        var handles: [LoopHandle] = []
        let flags = MailFlags(count: workers)
        for number in 0..<workers {
            let worker = WorkerIndex(UInt16(number))
            handles.append(try LoopHandle(worker: worker, first: handles.first, mailFlags: flags))
        }
        self.handles = handles
        rings = (0..<workers * workers).map { _ in SPSCRing.allocate(capacity: ringCapacity) }
        let words = workers * workers * Self.counterStride
        handled = .allocate(capacity: words)
        handled.initialize(repeating: 0, count: words)
    }

    deinit {
        for ring in rings {
            while let word = ring.pop() { MailBlock(address: word).base.deallocate() }
            ring.free()
        }
        handled.deallocate()
    }

    func ring(from: Int, to: Int) -> SPSCRing { rings[from * workers + to] }

    func handledBytes(from: Int, to: Int) -> UnsafeMutablePointer<UInt64> {
        handled + (from * workers + to) * Self.counterStride
    }
}

/// A block of mail: a header and the bytes that one loop wrote for another in one turn.
struct MailBlock {
    static var headerSize: Int { 16 }
    /// The most mail for one loop that a sender may hold while the ring is full. Reaching this
    /// limit means that the handler ignores `mailBacklog`.
    static var countMax: Int { 1 << 30 }

    var base: UnsafeMutableRawPointer

    init(_ base: UnsafeMutableRawPointer) { self.base = base }

    init(address: UInt64) {
        base = UnsafeMutableRawPointer(bitPattern: UInt(address)).unsafelyUnwrapped
    }

    var address: UInt64 { UInt64(UInt(bitPattern: base)) }

    var count: Int {
        get { base.load(as: Int.self) }
        nonmutating set { base.storeBytes(of: newValue, as: Int.self) }
    }

    var capacity: Int {
        get { base.load(fromByteOffset: 8, as: Int.self) }
        nonmutating set { base.storeBytes(of: newValue, toByteOffset: 8, as: Int.self) }
    }

    var bytes: UnsafeRawBufferPointer {
        UnsafeRawBufferPointer(start: base + Self.headerSize, count: count)
    }
}

/// One loop's mail endpoint: a draft block for each target, plus the outbound and inbound rings.
struct Mailbox: ~Copyable {
    /// The block being written for one target.
    struct Draft {
        var block: UnsafeMutableRawPointer?
        var count: Int
        var capacity: Int
        /// The number of bytes held back since an earlier turn because the ring was full.
        var backlog: Int
        var ring: SPSCRing
        /// The bytes pushed so far, and the target's count of those that it has handled.
        var pushed: UInt64 = 0
        var handled: UnsafeMutablePointer<UInt64>
        /// The last value read from `handled`. Reading it again takes the target's cache line.
        var handledSeen: UInt64 = 0

        /// The bytes in the ring, including a block that the target is handling.
        mutating func ringBytes() -> Int {
            handledSeen = apus_atomic_load_acquire_u64(handled)
            return Int(truncatingIfNeeded: pushed &- handledSeen)
        }

        mutating func hasRoom(bytesMax: Int) -> Bool {
            Int(truncatingIfNeeded: pushed &- handledSeen) < bytesMax || ringBytes() < bytesMax
        }
    }

    /// The ring from one sender, and the count of its bytes that this loop has handled.
    private struct Inbound {
        var ring: SPSCRing
        var handled: UnsafeMutablePointer<UInt64>
    }

    private let drafts: UnsafeMutablePointer<Draft>
    private let inbound: UnsafeMutablePointer<Inbound>
    let workers: Int
    /// The total number of bytes in all drafts. If it is nonzero, there is mail to push.
    private(set) var draftCount = 0
    /// Whether a ring was full at the end of the last turn.
    private(set) var isBlocked = false
    /// The capacity of all blocks pushed, less that of all blocks handled. A block comes from its
    /// sender's pool and goes to its receiver's, so the count of a single pool is off by this much.
    private(set) var sentBalance = 0

    init(fabric: MailFabric, worker: WorkerIndex) {
        let own = Int(worker.rawValue)
        workers = fabric.workers
        drafts = .allocate(capacity: workers)
        inbound = .allocate(capacity: workers)
        for other in 0..<workers {
            (drafts + other).initialize(
                to: Draft(
                    block: nil, count: 0, capacity: 0, backlog: 0,
                    ring: fabric.ring(from: own, to: other),
                    handled: fabric.handledBytes(from: own, to: other)))
            (inbound + other).initialize(
                to: Inbound(
                    ring: fabric.ring(from: other, to: own),
                    handled: fabric.handledBytes(from: other, to: own)))
        }
    }

    deinit {
        for index in 0..<workers { drafts[index].block?.deallocate() }
        drafts.deallocate()
        inbound.deallocate()
    }

    /// Returns zero for a loop that does not exist.
    func backlog(to worker: WorkerIndex) -> Int {
        Int(worker.rawValue) < workers ? drafts[Int(worker.rawValue)].backlog : 0
    }

    /// The bytes in the draft and in the ring. Returns zero for a loop that does not exist.
    func inTransit(to worker: WorkerIndex) -> Int {
        guard Int(worker.rawValue) < workers else { return 0 }
        let draft = drafts + Int(worker.rawValue)
        let ringBytes = draft.pointee.ringBytes()
        return draft.pointee.count + ringBytes
    }

    /// Reserves `count` more bytes in the draft for `worker`.
    mutating func reserve(
        _ count: Int, to worker: WorkerIndex, pool: inout BlockPool
    ) -> UnsafeMutableRawPointer {
        if Int(worker.rawValue) >= workers {
            invariantFailed("mail to loop \(worker.rawValue), but there are \(workers) loops")
        }
        let draft = drafts + Int(worker.rawValue)
        if let block = draft.pointee.block,
            draft.pointee.count &+ count &+ MailBlock.headerSize <= draft.pointee.capacity
        {
            return block + MailBlock.headerSize + draft.pointee.count
        }
        return grow(draft, count, pool: &pool)
    }

    private func grow(
        _ draft: UnsafeMutablePointer<Draft>, _ count: Int, pool: inout BlockPool
    ) -> UnsafeMutableRawPointer {
        let needed = draft.pointee.count + count + MailBlock.headerSize
        invariant(needed <= MailBlock.countMax, "mail backlog of \(needed) bytes is too large")
        let larger = pool.take(atLeast: max(needed, draft.pointee.capacity * 2, 4096))
        let base = larger.baseAddress.unsafelyUnwrapped
        if let block = draft.pointee.block {
            base.copyMemory(
                from: block, byteCount: draft.pointee.count + MailBlock.headerSize)
            pool.give(block, capacity: draft.pointee.capacity)
        }
        draft.pointee.block = base
        draft.pointee.capacity = larger.count
        return base + MailBlock.headerSize + draft.pointee.count
    }

    mutating func commit(_ count: Int, to worker: WorkerIndex) {
        let draft = drafts + Int(worker.rawValue)
        draft.pointee.count &+= count
        draftCount &+= count
        invariant(
            draft.pointee.count &+ MailBlock.headerSize <= draft.pointee.capacity,
            "more mail committed than reserved")
    }

    /// Pushes each draft as one block, and calls `wake` for every target that received a block.
    /// A ring that holds `ringBytesMax` is full.
    mutating func push(ringBytesMax: Int, _ counters: inout LoopCounters, wake: (Int) -> Void) {
        isBlocked = false
        guard draftCount > 0 else { return }
        for target in 0..<workers where drafts[target].count > 0 {
            let draft = drafts + target
            let block = MailBlock(draft.pointee.block.unsafelyUnwrapped)
            block.count = draft.pointee.count
            block.capacity = draft.pointee.capacity
            guard draft.pointee.hasRoom(bytesMax: ringBytesMax),
                draft.pointee.ring.push(block.address)
            else {
                draft.pointee.backlog = draft.pointee.count
                counters.mailDeferred += 1
                isBlocked = true
                continue
            }
            draftCount -= draft.pointee.count
            sentBalance &+= draft.pointee.capacity
            draft.pointee.pushed &+= UInt64(truncatingIfNeeded: draft.pointee.count)
            draft.pointee.block = nil
            draft.pointee.count = 0
            draft.pointee.capacity = 0
            draft.pointee.backlog = 0
            counters.mailBlocksOut += 1
            wake(target)
        }
    }

    /// The next block from `worker`, or nil.
    func pop(from worker: Int) -> MailBlock? {
        guard let word = inbound[worker].ring.pop() else { return nil }
        return MailBlock(address: word)
    }

    /// Tells `worker` that a block of its mail has been handled.
    mutating func recordHandled(_ block: MailBlock, from worker: Int) {
        sentBalance &-= block.capacity
        let (counter, count) = (inbound[worker].handled, block.count)
        apus_atomic_store_release_u64(counter, counter.pointee &+ UInt64(truncatingIfNeeded: count))
    }

    var hasArrivals: Bool {
        for worker in 0..<workers where !inbound[worker].ring.isEmpty { return true }
        return false
    }
}
