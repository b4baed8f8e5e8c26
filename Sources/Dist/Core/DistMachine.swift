import Base
import RangeAPI

/// The configuration of a dist state machine.
package struct DistMachineOptions: Sendable {
    /// Range and boundary version, for messages to workers.
    package var stamp: DistRangeStamp
    /// First key of the range.
    package var startKey: [UInt8]
    /// All workers of this node.
    package var workers: [WorkerAddress]
    /// The home worker's access to the log from which all workers read the patches.
    package var patches: BroadcastLog.Member
    /// The seed of the tables' keyed hashes, provided by the system or the simulator.
    package var seed: UInt64
    /// The byte and trie visit limits for one topic's page. Tests lower them.
    package var pageBytes = DistLimits.pageBytes
    package var pageVisits = DistLimits.pageVisits

    package init(
        stamp: DistRangeStamp, startKey: [UInt8], workers: [WorkerAddress],
        patches: BroadcastLog.Member, seed: UInt64
    ) {
        self.stamp = stamp
        self.startKey = startKey
        self.workers = workers
        self.patches = patches
        self.seed = seed
    }
}

/// The state machine of one dist range. It stores routes, determines the receivers of a topic, and
/// publishes route changes to the workers of its node.
///
/// The machine is owned by the replica's home worker. Its replicated state is the routes and
/// fences, which are all held in memory (`RouteTable`) and written to the range's keys as they
/// change. Its volatile state is the number of the last patch.
///
/// A patch is in the node's log before `apply` returns, and so before any response. A worker reads
/// that log after it has received an input and before it handles it. A PUBLISH that follows a
/// SUBACK therefore never meets a stale route cache, although nothing waits for the workers.
///
/// ```
///   home:    command -> apply -> append patch n -> response -> SUBACK
///   worker:                                                    PUBLISH -> read through n -> route
/// ```
/// Routes of fenced epochs are ignored immediately. `applyDue` then removes them from memory and
/// from the store in steps. Routes that await removal are not part of the replicated state, so
/// replicas may delete their keys in different orders.
package final class DistMachine: RangeMachine, CachedMachine {
    package private(set) var options: DistMachineOptions
    var table: RouteTable
    /// The number of the last patch. A new machine starts at 0. The right half of a split continues
    /// the original range's numbering.
    package private(set) var patchNumber: UInt64 = 0
    /// Whether to publish an empty patch, which tells the caches where the numbering continues.
    private var needsAnnouncement = false
    private var sweepPhase = SweepPhase.exact
    private var sweepPosition = 0
    /// Items of the patch being collected.
    private var patch = ByteWriter(capacity: 256)
    private var patchCount: UInt32 = 0
    private var patchWriter = ByteWriter(capacity: 256)
    /// The items of the patches since `takeChanges`. Nil while they are not recorded.
    private var changes: [UInt8]?
    private var keyWriter = ByteWriter(capacity: 128)
    private var valueWriter = ByteWriter(capacity: 32)
    /// The unfinished split, and the machine of its upper half.
    private var split: (move: RouteMove, upper: DistMachine)?
    package private(set) var metrics = DistMetrics()

    private let charges: MemoryCharges

    package init(
        _ options: DistMachineOptions, charges: MemoryCharges = MemoryCharges(UsageLedger())
    ) {
        self.charges = charges
        self.options = options
        table = RouteTable(seed: options.seed)
    }

    package func rangeChanged(_ descriptor: RangeDescriptor) {
        options.stamp = DistRangeStamp(
            range: descriptor.id, boundaryVersion: descriptor.boundaryVersion)
        options.startKey = descriptor.bounds.start
    }

    /// The number of routes in memory, including those of fenced epochs that are not swept yet.
    package var routeCount: Int { table.routeCount }
    package var filterCount: Int { table.filterCount }
    package var byteCount: Int { table.byteCount }
    /// The bytes used by routes, excluding capacity reserved for new ones.
    package var liveBytes: Int { table.arena.liveBytes }

    /// Another replica may hold more addresses, because it has swept fewer fenced routes.
    package var isFull: Bool { table.isFull || table.addresses.isHalfFull }

    // MARK: Commands

    package func apply(
        _ command: RawSpan, at position: ApplyPosition, output: MachineOutput
    ) {
        command.withUnsafeBytes { base in
            var reader = ByteReader(command)
            output.result.append(RouteCommandEncoder.formatVersion)
            guard let count = itemCount(command, &reader) else {
                output.result.append(bigEndian: UInt32(0))
                return
            }
            output.result.append(bigEndian: UInt32(count))
            for _ in 0..<count {
                let code = applyItem(base, command, &reader, position.isLeaderFull, output)
                output.result.append(code.rawValue)
            }
        }
        sendPatch(output)
    }

    private func itemCount(_ command: RawSpan, _ reader: inout ByteReader) -> Int? {
        do throws(ByteShortage) {
            guard try reader.readUInt8(command) == RouteCommandEncoder.formatVersion else {
                return nil
            }
            let count = Int(try reader.readUInt32(command))
            return count <= DistLimits.itemsPerCommand ? count : nil
        } catch {
            return nil
        }
    }

    private func applyItem(
        _ base: UnsafeRawBufferPointer, _ command: RawSpan, _ reader: inout ByteReader,
        _ isLeaderFull: Bool?, _ output: MachineOutput
    ) -> RouteCode {
        let item: RouteItem
        do throws(ByteShortage) {
            item = try RouteItem(base, command, reader: &reader)
        } catch {
            // The items after a malformed one cannot be located either.
            reader.offset = reader.end
            return .malformed
        }
        switch item.action {
        case .add: return add(item, isFull: isLeaderFull ?? table.isFull, output)
        case .remove: return remove(item, output)
        case .fence: return fence(item.address.node, item.epoch, output)
        }
    }

    private func add(_ item: RouteItem, isFull: Bool, _ output: MachineOutput) -> RouteCode {
        let outcome = table.add(item, isFull: isFull)
        switch outcome.code {
        case .added, .replaced:
            write(item, isNew: outcome.code == .added, output)
            if outcome.code == .replaced, !item.isStored {
                var old = item
                old.action = .remove
                old.token = outcome.oldToken
                collect(old)
            }
            collect(item)
        case .unchanged, .removed, .absent, .epochFenced: break
        case .groupFull, .epochVoid, .malformed, .rangeFull: metrics.refusals += 1
        }
        return outcome.code
    }

    private func remove(_ item: RouteItem, _ output: MachineOutput) -> RouteCode {
        let outcome = table.remove(item)
        if outcome.code == .removed {
            delete(item, &output.writes)
            collect(item)
        }
        return outcome.code
    }

    private func fence(
        _ node: NodeID, _ epoch: LivenessEpoch, _ output: MachineOutput
    ) -> RouteCode {
        guard table.fence(node, through: epoch) else { return .unchanged }
        writeFence(node, epoch, output)
        collect(.fence(node, through: epoch))
        return .epochFenced
    }

    package func fence(
        _ node: NodeID, through epoch: LivenessEpoch, at position: ApplyPosition,
        output: MachineOutput
    ) {
        _ = fence(node, epoch, output)
        sendPatch(output)
    }

    // MARK: Keys

    private func write(_ item: RouteItem, isNew: Bool, _ output: MachineOutput) {
        writeKey(item)
        valueWriter.removeAll()
        DistKeys.appendValue(item, into: &valueWriter)
        let key = RawSpan(_unsafeBytes: keyWriter.bytes)
        let value = RawSpan(_unsafeBytes: valueWriter.bytes)
        if isNew {
            output.writes.insert(key: key, value: value)
            charges.add(item.memoryBytes, to: item.tenant)
        } else {
            output.writes.put(key: key, value: value)
        }
    }

    private func delete(_ item: RouteItem, _ writes: inout WriteBatch) {
        charges.add(-item.memoryBytes, to: item.tenant)
        writeKey(item)
        writes.delete(key: RawSpan(_unsafeBytes: keyWriter.bytes))
    }

    private func writeKey(_ item: RouteItem) {
        keyWriter.removeAll()
        DistKeys.append(tenant: item.tenant, filter: item.filter, into: &keyWriter)
        DistKeys.appendReceiver(item, into: &keyWriter)
    }

    private func writeFence(
        _ node: NodeID, _ epoch: LivenessEpoch, _ output: MachineOutput
    ) {
        keyWriter.removeAll()
        keyWriter.append(options.startKey)
        keyWriter.append(DistKeys.fenceMark)
        keyWriter.append(bigEndian: node.rawValue)
        valueWriter.removeAll()
        valueWriter.append(DistKeys.fenceValue)
        valueWriter.append(bigEndian: epoch.rawValue)
        output.writes.put(key: keyWriter.array, value: valueWriter.array)
    }

    package func load(key: RawSpan, value: RawSpan) {
        if value.byteCount == 9, key.byteCount >= 11,
            value.unsafeLoad(fromByteOffset: 0, as: UInt8.self) == DistKeys.fenceValue
        {
            let node = key.unsafeLoadUnaligned(
                fromByteOffset: key.byteCount - 8, as: UInt64.self)
            let epoch = value.unsafeLoadUnaligned(fromByteOffset: 1, as: UInt64.self)
            _ = table.fence(
                NodeID(UInt64(bigEndian: node)),
                through: LivenessEpoch(UInt64(bigEndian: epoch)))
            return
        }
        guard let route = DistKeys.decode(key: key, value: value) else {
            metrics.unreadablePairs += 1
            return
        }
        _ = route.withItem(.add, membersMax: .max) {
            charges.add($0.memoryBytes, to: $0.tenant)
            return table.insertLoaded($0)
        }
    }

    // MARK: Patches

    private func collect(_ item: RouteItem) {
        item.encode(into: &patch)
        patchCount += 1
    }

    /// Publishes the collected items to the workers of this node, under the next patch numbers.
    private func sendPatch(_ output: MachineOutput) {
        guard patchCount > 0 || needsAnnouncement else { return }
        needsAnnouncement = false
        patchWriter.removeAll()
        options.stamp.encode(into: &patchWriter)
        patchWriter.append(RoutePatch.formatVersion)
        patchWriter.append(bigEndian: patchNumber + 1)
        patchWriter.append(bigEndian: patchCount)
        patchWriter.append(patch.bytes)
        if options.patches.append(patchWriter.bytes) {
            for worker in options.workers {
                output.sendBuffer.send(.routePatch, to: worker) { _ in }
            }
        }
        if changes != nil { recordChanges() }
        patchNumber += UInt64(patchCount)
        metrics.patches += UInt64(patchCount)
        patch.removeAll()
        patchCount = 0
    }

    private func recordChanges() {
        guard (changes?.count ?? 0) + patch.count <= RangeLimits.cacheChangesBytesMax else {
            changes = nil
            return
        }
        changes?.append(contentsOf: patch.bytes)
    }

    /// Returns `RouteItem`s, for `RouteCache.invalidate`.
    package func takeChanges() -> [UInt8]? {
        defer { changes = [] }
        return changes
    }

    // MARK: Sweeping

    package var nextDue: WallTime {
        table.addresses.fencedRoutes > 0 || needsAnnouncement ? .zero : .distantFuture
    }

    package func applyDue(at position: ApplyPosition, output: MachineOutput) {
        if needsAnnouncement { sendPatch(output) }
        var left = DistLimits.sweepSlice
        while left > 0, table.addresses.fencedRoutes > 0 {
            if sweepPosition >= table.slotCount(sweepPhase) { nextSweepPhase() }
            let before = table.routeCount
            for location in table.locations(phase: sweepPhase, position: sweepPosition)
            where location.slot.pointee != 0 {
                left -= table.clear(location, onlyFenced: true) { delete($0, &output.writes) }
            }
            // A removal may have moved another filter to this position, so check it again.
            if table.routeCount == before { sweepPosition += 1 }
            left -= 1
        }
    }

    private func nextSweepPhase() {
        sweepPosition = 0
        switch sweepPhase {
        case .exact: sweepPhase = .children
        case .children: sweepPhase = .tenants
        case .tenants: sweepPhase = .exact
        }
    }

    // MARK: Metrics

    func recordQuery() { metrics.queries += 1 }

    func recordPage(isBudgetExhausted: Bool) {
        metrics.fullPages += 1
        if isBudgetExhausted { metrics.visitLimitedPages += 1 }
    }

    func recordUnreadable() { metrics.unreadableMessages += 1 }

    // MARK: Remaining `RangeMachine` requirements

    package func receive(
        _ kind: MessageKind, _ body: RawSpan, from address: WorkerAddress, output: MachineOutput
    ) {
        // This machine takes only commands and queries.
    }

    package func completeRead(_ token: UInt64, values: [[UInt8]?], output: MachineOutput) {
        // This machine never reads from the store, because every route is in memory.
    }

    package func leadershipChanged(_ position: ApplyPosition?, output: MachineOutput) {
        // Patches are published regardless of which replica is the leader.
    }

    package func releaseUsage() { charges.releaseAll() }

    package func releaseIdleMemory() {
        if !table.isBeingSplit { table.arena.releaseEmptyChunks() }
    }

    package var isWhole: Bool { split == nil }

    package func splitOff(at key: [UInt8], output: MachineOutput) -> any RangeMachine {
        let upper = beginSplit(at: key, output: output)
        _ = continueSplit(steps: .max, output: output)
        return upper
    }

    package func beginSplit(at key: [UInt8], output: MachineOutput) -> any RangeMachine {
        var options = options
        options.startKey = key
        // Routes move in the order of their hashes. With the same hash function, they would form
        // long probe sequences in the new table.
        var random = SeededRandom(seed: options.seed)
        options.seed = random.next()
        let other = DistMachine(options, charges: charges.sibling())
        other.patchNumber = patchNumber
        other.needsAnnouncement = patchNumber > 0
        for (node, epoch) in table.addresses.fences.sorted(by: { $0.key < $1.key }) {
            _ = other.table.fence(node, through: epoch)
            other.writeFence(node, epoch, output)
        }
        split = (RouteMove(from: key), other)
        (table.isBeingSplit, other.table.isBeingSplit) = (true, true)
        return other
    }

    package func continueSplit(steps: Int, output: MachineOutput) -> Bool {
        guard case (var move, let upper)? = split.take() else { return true }
        let isDone = move.advance(steps: steps, from: &table, to: &upper.table) { [charges] in
            charges.add(-$0.memoryBytes, to: $0.tenant)
            upper.charges.add($0.memoryBytes, to: $0.tenant)
        }
        guard isDone else {
            split = (move, upper)
            return false
        }
        (table.isBeingSplit, upper.table.isBeingSplit) = (false, false)
        return true
    }
}

extension RouteItem {
    /// The heads of a filter's and a receiver's blocks, and a slot in a hash table.
    private static var fixedBytes: Int { 56 }

    /// What the route counts for its tenant. It takes less if it shares its filter with others.
    fileprivate var memoryBytes: Int { Self.fixedBytes + filter.count + clientID.count }
}

/// The counters of a dist state machine, exported on the metrics page.
package struct DistMetrics: Equatable, Sendable {
    package var patches: UInt64 = 0
    package var refusals: UInt64 = 0
    package var queries: UInt64 = 0
    /// The number of pages that ended before all receivers of their topic were written.
    package var fullPages: UInt64 = 0
    /// The number of pages that ended at the trie visit limit instead of the byte limit.
    package var visitLimitedPages: UInt64 = 0
    package var unreadablePairs: UInt64 = 0
    package var unreadableMessages: UInt64 = 0
}

/// The format of the route patches that a state machine publishes to the workers of its node.
///
/// ```
///   stamp, version u8 (1), number of the first item u64, count u32, items
/// ```
/// Each item is a `RouteItem`. An addition replaces the receiver's previous route. A patch without
/// items announces the upper half of a split.
package enum RoutePatch {
    package static let formatVersion: UInt8 = 1
}
