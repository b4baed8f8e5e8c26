import Base
import NodeAPI
import Policy

/// The node's memory pressure level.
package enum MemoryPressure: UInt64, Comparable, Sendable {
    case none
    /// Usage is above the configured percentage: new clients are rejected and publishers are
    /// slowed.
    case high
    /// Usage is above the limit: publishes are rejected, and clients that do not read are
    /// disconnected.
    case over

    package static func < (left: Self, right: Self) -> Bool { left.rawValue < right.rawValue }

    /// The pressure level for `used` bytes. A level ends only when usage falls a twentieth of the
    /// limit below its threshold, so that it does not flap with each message.
    package static func of(_ used: Int, _ limits: NodeLimits, before: Self) -> Self {
        guard limits.memory > 0 else { return .none }
        let high = limits.memory / 100 * limits.memoryHighPercent
        let slack = limits.memory / 20
        if used >= limits.memory || before == .over && used >= limits.memory - slack {
            return .over
        }
        return used >= high || before > .none && used >= high - slack ? .high : .none
    }
}

/// The resource use that all loops of a node share: clients, new connections and memory. The values
/// are atomics, accessed once per connection or turn.
package final class NodeLoad: Sendable {
    private enum Cell: Int, CaseIterable {
        case accepted
        case clients
        case pressure
        case memory
        case diskFull, diskHung
        case othersFull
        case diskFree
        case diskTotal
        case canSpareOwnDisk
        /// The fields of the other stores' `PeerDirectory.Storage`; 0 if none has reported.
        case peerBudget
        case peerFree
        case reliesOnPeers
        case queuedBytes
        /// The fields of `MemoryShares`.
        case bufferedBytes
        case chargedBytes
        case chargedSquares
        /// The measured memory minus the charged. It is negative if the charges are too high.
        case unownedBytes
        /// The part of the charged uploads that has not arrived.
        case promisedBytes
        /// What the pools of `UploadBudget` hold.
        case mainUploadBytes, bypassUploadBytes
        case waitingUploads
        case workersWithCause
        /// The further measurements for which `MemoryShares.hadCause` holds.
        case sparedMeasurements
        case lentDescriptors, recallableDescriptors
    }

    /// How long accepting pauses after each client while descriptors are being recalled.
    private static let recallPause = Duration.milliseconds(10)

    private let cells = AtomicCells(count: Cell.allCases.count)
    private let connects = SharedBucket()
    let drainDisconnects = SharedBucket()
    let redirected = RedirectedClients()
    let gathering = SharedGathering()
    let reserve = DiskReserve()
    let otherCluster = OtherClusterWatch()
    package let large: LargeMemory

    package init(large: LargeMemory = LargeMemory()) { self.large = large }

    // MARK: Connections

    /// Counts a new connection. Returns false if it exceeds the limit.
    package func accept(_ limits: NodeLimits) -> Bool {
        let before = cells.add(Cell.accepted.rawValue, 1)
        let open = before + cells.load(Cell.lentDescriptors.rawValue)
        guard before >= UInt64(limits.acceptedMax) || open >= UInt64(limits.descriptors) else {
            return true
        }
        cells.subtract(Cell.accepted.rawValue, 1)
        return false
    }

    /// Records how many of the clients' descriptors other connections use.
    package func setLentDescriptors(_ count: Int) {
        cells.publish(Cell.lentDescriptors.rawValue, UInt64(count))
    }

    package var lentDescriptors: Int { Int(cells.load(Cell.lentDescriptors.rawValue)) }

    /// Records how many further ones are used by connections that give way to clients. No client is
    /// refused because of them.
    package func setRecallableDescriptors(_ count: Int) {
        cells.publish(Cell.recallableDescriptors.rawValue, UInt64(count))
    }

    package func leave() { cells.subtract(Cell.accepted.rawValue, 1) }

    /// Counts a new connection against the connect rate. Returns how long to pause accepting, for
    /// that rate or because the next client would take a descriptor of the node's reserve.
    package func pauseAfterConnect(_ limits: NodeLimits, now: Instant) -> Duration {
        let pause = connects.force(1, TokenRate(perSecond: limits.connectRate), now: now)
        let recallable = Int(cells.load(Cell.recallableDescriptors.rawValue))
        guard recallable > 0, connections + lentDescriptors + recallable >= limits.descriptors
        else { return pause }
        return max(pause, Self.recallPause)
    }

    /// Counts a new client. Returns false if the node's client limit is reached.
    func acquireClientSlot(_ limits: NodeLimits) -> Bool {
        let before = cells.add(Cell.clients.rawValue, 1)
        guard limits.connections > 0, before >= UInt64(limits.connections) else { return true }
        cells.subtract(Cell.clients.rawValue, 1)
        return false
    }

    func releaseClientSlot() { cells.subtract(Cell.clients.rawValue, 1) }

    /// The number of clients on the node. `connections` also includes connections that are not
    /// clients yet or are closing.
    package var clients: Int { Int(cells.load(Cell.clients.rawValue)) }
    package var connections: Int { Int(cells.load(Cell.accepted.rawValue)) }

    // MARK: Disk

    /// Whether the node must stop storing messages for offline clients, because some range has no
    /// quorum without a full disk. Otherwise the voters that have room store them.
    package var isDiskFull: Bool {
        cells.load(Cell.othersFull.rawValue) != 0
            || isOwnDiskFull && cells.load(Cell.canSpareOwnDisk.rawValue) == 0
    }

    /// Whether a rebalance must not move clients to this node because of a full disk.
    var isShortOfDisk: Bool { isOwnDiskFull || isDiskFull }

    /// Whether this node's own disk is full. Only this value is reported to other nodes, so that
    /// their own state is not echoed back to them.
    package var isOwnDiskFull: Bool { cells.load(Cell.diskFull.rawValue) != 0 }

    /// Whether the disk completes no write. A node without peers has no `ClusterView` to say so.
    package var isDiskHung: Bool {
        get { cells.load(Cell.diskHung.rawValue) != 0 }
        set { cells.publish(Cell.diskHung.rawValue, newValue ? 1 : 0) }
    }

    /// Records `PeerDirectory.needsFullDisk` for both states of this node's disk.
    package func recordPeerDisks(areFull: Bool, canSpareOwn: Bool = false) {
        cells.publish(Cell.othersFull.rawValue, areFull ? 1 : 0)
        cells.publish(Cell.canSpareOwnDisk.rawValue, canSpareOwn ? 1 : 0)
    }

    /// Records a measurement of free space and returns whether the disk was full before. A full
    /// disk counts as full until free space is an eighth above the reserve.
    package func measuredDisk(free: UInt64, _ limits: NodeLimits) -> Bool {
        let before = isOwnDiskFull
        let reserve = UInt64(limits.diskReserve)
        let isFull = free < (before ? reserve + reserve / 8 : reserve)
        cells.publish(Cell.diskFull.rawValue, isFull ? 1 : 0)
        reviewReserve(limits)
        return before
    }

    func reviewReserve(_ limits: NodeLimits) {
        reserve.review(areDisksFull: isDiskFull, freeBytes: isOwnDiskFull ? diskFree : nil, limits)
    }

    // MARK: Queued messages

    /// The space for queued messages, in bytes. `BacklogAllowance` divides it.
    package struct QueueSpace {
        package let budget: Int
        /// The unused budget or the free disk space above the reserve, whichever is smaller.
        package let left: Int

        /// The free disk space above the reserve.
        package let diskLeft: Int

        package init(budget: Int, left: Int, diskLeft: Int = .max) {
            self.diskLeft = max(diskLeft, 0)
            self.budget = budget
            self.left = max(left, 0)
        }
    }

    /// Records a measurement of the data disk.
    package func recordDiskSpace(_ space: Directory.Space) {
        cells.publish(Cell.diskFree.rawValue, space.available)
        cells.publish(Cell.diskTotal.rawValue, space.total)
    }

    /// The space of this node's own disk, for the other nodes. Nil until it has been measured.
    package func storage(_ limits: NodeLimits) -> PeerDirectory.Storage? {
        let total = Int(clamping: cells.acquire(Cell.diskTotal.rawValue))
        guard total > 0 else { return nil }
        return PeerDirectory.Storage(
            budget: limits.queuedBytesMax ?? total / Self.queueDiskDivisor,
            free: Int(clamping: diskFree) - limits.diskReserve)
    }

    /// Makes the queues ignore this node's disk, which holds none. Call it before the loops start.
    package func relyOnPeerStorage() { cells.publish(Cell.reliesOnPeers.rawValue, 1) }

    fileprivate var reliesOnPeers: Bool { cells.load(Cell.reliesOnPeers.rawValue) != 0 }

    package var awaitsPeerStorage: Bool { reliesOnPeers && peerStorage == nil }

    fileprivate func recordPeerStorage(_ storage: PeerDirectory.Storage?) {
        // A front node has nothing but the last report.
        guard storage != nil || !reliesOnPeers else { return }
        if let storage { cells.publish(Cell.peerFree.rawValue, UInt64(storage.free)) }
        cells.publish(Cell.peerBudget.rawValue, UInt64(storage?.budget ?? 0))
    }

    private var peerStorage: PeerDirectory.Storage? {
        let budget = Int(cells.acquire(Cell.peerBudget.rawValue))
        return budget > 0 ? PeerDirectory.Storage(budget: budget, free: signed(.peerFree)) : nil
    }

    /// The space that limits the queues. If this node has less than the quorums, theirs counts, so
    /// that a shortage on a minority drops no message. Nil without a disk.
    private func queueStorage(_ limits: NodeLimits) -> PeerDirectory.Storage? {
        guard !reliesOnPeers else { return peerStorage }
        let own = storage(limits)
        guard let own, let peers = peerStorage else { return own }
        return PeerDirectory.Storage(
            budget: max(own.budget, peers.budget), free: max(own.free, peers.free))
    }

    /// The data disk at the last measurement, in bytes; 0 without one.
    var diskFree: UInt64 { cells.load(Cell.diskFree.rawValue) }
    var diskTotal: UInt64 { cells.load(Cell.diskTotal.rawValue) }

    /// Records that the queues of persistent sessions and groups have grown by `change` bytes,
    /// which may be negative.
    package func addQueuedBytes(_ change: Int) {
        if change != 0 {
            _ = cells.add(Cell.queuedBytes.rawValue, UInt64(truncatingIfNeeded: change))
        }
    }

    package var queuedBytes: Int { signed(.queuedBytes) }

    /// By default queues get this fraction of the disk.
    private static var queueDiskDivisor: Int { 2 }
    /// By default streams get this fraction of the disk, which leaves most to queues and the log.
    private static var streamDiskDivisor: Int { 10 }
    /// Without a disk they get this fraction of the memory, which they share with connections.
    private static var streamMemoryDivisor: Int { 8 }
    /// Keeps streams usable on a disk that is small, or whose size is unknown.
    private static var streamBytesMin: Int { 1 << 30 }

    /// The bytes that the definitions of all streams may reserve.
    func streamBudget(_ limits: NodeLimits) -> Int {
        let peerDisk = UInt64(Self.queueDiskDivisor) * cells.load(Cell.peerBudget.rawValue)
        let disk = Int(clamping: reliesOnPeers ? peerDisk : diskTotal)
        if limits.streamBytesMax > 0 { return limits.streamBytesMax }
        return disk > 0 || limits.memory == 0
            ? max(disk / Self.streamDiskDivisor, Self.streamBytesMin)
            : limits.memory / Self.streamMemoryDivisor
    }

    package func queueSpace(_ limits: NodeLimits) -> QueueSpace {
        let disk = queueStorage(limits)
        let automatic = disk?.budget ?? (limits.memory > 0 ? limits.memory / 4 : .max)
        let budget = limits.queuedBytesMax ?? automatic
        let diskLeft = disk?.free ?? .max
        return QueueSpace(
            budget: budget, left: min(budget - queuedBytes, diskLeft), diskLeft: diskLeft)
    }

    // MARK: Memory

    /// The kernel memory of an idle connection, which is charged to the control group. It consists
    /// of the TCP socket (2368 bytes), the inode (832), the file and its name (192 each), all from
    /// /proc/slabinfo, and the poller's entry.
    package static let kernelBytesPerConnection = 4_096

    /// The kernel's share of the node's memory use.
    package var kernelBytes: Int { connections * Self.kernelBytesPerConnection }

    /// The memory use in bytes at the last measurement.
    package var memory: Int { Int(cells.load(Cell.memory.rawValue)) }
    package var pressure: MemoryPressure {
        MemoryPressure(rawValue: cells.load(Cell.pressure.rawValue)) ?? .none
    }

    /// The only way to change a tenant's memory. `bytes` may be negative.
    func charge(_ bytes: Int, _ kind: TenantAccount.Gauge, to account: TenantAccount) {
        guard bytes != 0 else { return }
        account.add(bytes, to: kind)
        let before = account.add(bytes, to: .memory)
        let squares = MemoryShares.square(before + bytes) - MemoryShares.square(before)
        add(bytes, to: .chargedBytes)
        if squares != 0 { add(squares, to: .chargedSquares) }
        if kind == .buffers { add(bytes, to: .bufferedBytes) }
    }

    /// Charges an incomplete packet to its tenant and to a pool. `bytes` may be negative.
    func chargeUpload(_ bytes: Int, _ pool: UploadBudget.Pool, to account: TenantAccount) {
        charge(bytes, .uploads, to: account)
        add(bytes, to: pool == .main ? .mainUploadBytes : .bypassUploadBytes)
        if pool == .bypass { account.add(bytes, to: .bypassUploads) }
    }

    var uploadBytes: UploadBudget.Bytes {
        UploadBudget.Bytes(main: signed(.mainUploadBytes), bypass: signed(.bypassUploadBytes))
    }

    func promise(_ bytes: Int) { add(bytes, to: .promisedBytes) }

    func countWaitingUploads(_ change: Int) { add(change, to: .waitingUploads) }

    var hasWaitingUploads: Bool { signed(.waitingUploads) > 0 }

    private func add(_ change: Int, to cell: Cell) {
        cells.add(cell.rawValue, UInt64(truncatingIfNeeded: change))
    }

    func countWorkersWithCause(_ change: Int) {
        cells.add(Cell.workersWithCause.rawValue, UInt64(truncatingIfNeeded: change))
    }

    /// Whether the verdict of any tenant may have pressure.
    var isAnyTenantShort: Bool {
        cells.load(Cell.pressure.rawValue) | cells.load(Cell.workersWithCause.rawValue) != 0
    }

    package func shares(_ limits: NodeLimits) -> MemoryShares {
        let (buffered, charged) = (signed(.bufferedBytes), signed(.chargedBytes))
        let unowned = Int(truncatingIfNeeded: cells.load(Cell.unownedBytes.rawValue))
        var shares = MemoryShares(
            limits, buffered: buffered, charged: charged, squares: signed(.chargedSquares),
            other: max(unowned + charged - buffered, 0), measured: pressure)
        shares.hadCause = signed(.sparedMeasurements) > 0
        shares.uploads = signed(.mainUploadBytes) + signed(.bypassUploadBytes)
        return shares
    }

    /// Under pressure, this many measurements take longer than the return of freed memory.
    private static var measurementsAfterCause: UInt64 { 30 }

    func recordCause() {
        cells.publish(Cell.sparedMeasurements.rawValue, Self.measurementsAfterCause)
    }

    private func signed(_ cell: Cell) -> Int {
        max(Int(truncatingIfNeeded: cells.load(cell.rawValue)), 0)
    }

    /// Records a measurement of memory use and returns the previous pressure level.
    package func measured(_ used: Int, _ limits: NodeLimits) -> MemoryPressure {
        let before = pressure
        cells.publish(
            Cell.sparedMeasurements.rawValue, UInt64(max(signed(.sparedMeasurements) - 1, 0)))
        let unowned = used + signed(.promisedBytes) - signed(.chargedBytes)
        cells.publish(Cell.unownedBytes.rawValue, UInt64(truncatingIfNeeded: unowned))
        cells.publish(Cell.memory.rawValue, UInt64(max(0, used)))
        cells.publish(
            Cell.pressure.rawValue, MemoryPressure.of(used, limits, before: before).rawValue)
        return before
    }
}

extension PeerDirectory {
    /// Passes on the state of the other nodes' disks.
    package func reportDisks(to load: NodeLoad) {
        load.recordPeerDisks(
            areFull: needsFullDisk(isOwnFull: false), canSpareOwn: !needsFullDisk(isOwnFull: true))
        load.recordPeerStorage(storage)
    }
}
