import Base
import Raft

/// The interface through which a consensus machine writes the Raft log. The log writer thread and
/// the simulator's disk implement it.
package protocol LogPort: AnyObject {
    /// Writes a finished batch. `ConsensusMachine.complete` is called once the batch has reached
    /// its required durability. Batches of equal durability complete in the order of writing.
    func write(_ batch: LogBatch)
    /// How far the log has been synced.
    var syncedMark: LogMark { get }
    /// Reads bytes of a large entry for a node. `completeLogRead` follows, in the same order.
    func read(_ place: LogPlace, for node: NodeID)
}

extension LogPort {
    /// For a node without `LargeMemory`, whose entries never leave memory.
    package func read(_ place: LogPlace, for node: NodeID) {
        invariantFailed("this log cannot be read")
    }

    package var syncedMark: LogMark { .zero }
}

/// Settings for all Raft groups of a node.
package struct ConsensusOptions: Sendable {
    /// Time between two calls of `tick`.
    package var tick: Duration = .milliseconds(50)
    package var heartbeatTicks = 2
    package var electionTicks = 20
    /// The limit on a range's uncommitted bytes, above which proposals are `refused`. The last
    /// entry accepted may be of any size.
    package var uncommittedBytesMax: UInt64 = 32 << 20
    /// The limits on entry bytes in one message to another node, and in all messages in flight.
    package var messageBytesMax: UInt64 = 1 << 20
    package var inflightBytesMax: UInt64 = 16 << 20
    package var probeBytesMax: UInt64 = 4 << 10
    /// The memory limit, over all ranges, for entries that are applied here but that other replicas
    /// may still need. A replica that falls further behind is sent a snapshot.
    package var logMemoryMax = 256 << 20
    package var fullDiskAllowanceBytes = FullDiskLimits.allowanceBytes
    /// Election timeouts to wait before tombstoning a replica that has a local log but no state.
    /// Its home worker may still be replaying the entries before the split that recreates the
    /// range.
    package var orphanTimeouts = 60
    /// Workers of this node, each of which may be the home of a range.
    package var workers = 1
    /// The stores whose entries count as written without an fsync. The operator chooses them.
    package var relaxedStores: Set<StoreKind> = []
    /// The node epoch, which increases with each start.
    package var epoch = LivenessEpoch(0)
    package var seed: UInt64 = 1
    package var isFront = false
    /// How long the node cannot serve before it closes its clients.
    package var closeAfter = ConnectivityLimits.closeAfter
    /// Nil in tests that pass the time to `tick` themselves.
    package var clock: NodeClock?
    /// The peers' logs, as the node knew them before this start.
    package var witness = LogWitness()

    package init() {}
}

/// Runs one Raft group for each range that this node replicates.
///
/// Owned by the node's cluster loop. Entries come from the replicas' home workers and are returned
/// to them once a majority has them on disk. The machine treats them as opaque. It implements the
/// ordering that safety requires, and the simulator runs the same code: entries and votes are
/// written to disk first (`LogPort`), the responses that depend on them are sent in `complete`, and
/// an entry is applied only when it is committed and on this node's own disk. While that disk is
/// late, the disks of a majority suffice: see `RangeGroup.applyUnwritten`.
/// ```
///   home -- entryProposal -> receive -> [group] -> endTurn -> LogPort -> complete -> [group]
///   home <- entryCommitted ------------------------ endTurn <--------------------------+
/// ```
/// Bounded by the number of ranges on the node and, per range, by `ConsensusOptions`.
package final class ConsensusMachine {
    package let address: WorkerAddress
    let sendBuffer: SendBuffer
    package let options: ConsensusOptions
    /// Nil if this node never transfers snapshots.
    let snapshotPort: (any SnapshotPort)?
    /// The log contents recovered from disk for each range, until its home worker opens it.
    var recovered: [RangeID: LogRecovery.Range]
    /// Ranges whose state is on disk but that their home workers have not opened yet. Until this
    /// set is empty, it is unknown which replicas are on this node and which will be split off
    /// them.
    var awaited: Set<RangeID>
    /// True if the log was found corrupt at this start. It may have lost votes and entries,
    /// including those of ranges that it no longer mentions.
    let isLogDamaged: Bool
    /// True if the log was found corrupt at this or any earlier start. The node may have hosted
    /// replicas that it has no record of, so it cannot assume that an unknown replica is new.
    var wasLogEverDamaged: Bool { isLogDamaged || removed[Self.logDamageMarker] != nil }
    /// Persists `wasLogEverDamaged` in the log, as a removed replica of a range that never exists.
    private static let logDamageMarker = RangeID(store: .system, number: .max)
    var groups = GroupTable()
    /// The bytes of in-memory entries over all groups.
    var logByteCount = 0
    private var agenda = GroupAgenda()
    /// The log writes of this turn, and those in flight.
    private var logBatcher: LogBatcher
    var random: SeededRandom
    private var ready = Ready()
    var peers = NodeTable()
    package let health: MachineHealth
    /// See `beginShutdown`.
    var isShuttingDown = false
    var fitness = Fitness()
    var fullPeers = FullPeers()
    var pausedReplicas = PausedReplicas()
    var snapshotOffers = SnapshotOffers()
    var traffic = SnapshotTraffic()
    var recovery = RecoveryState()
    var large: LargeReplication
    /// The time of the last `endTurn`.
    private(set) var lastTurn = Instant.zero
    /// For each range, the highest replica ID that has been removed from this node.
    var removed: [RangeID: UInt64]
    /// Ranges whose local replica was removed in the current epoch. Their next replica is certainly
    /// new.
    var tombstoned: Set<RangeID> = []
    /// Ranges whose local replica has been removed but whose removal is not in the log yet, and the
    /// batches that contain those removals.
    var retiring: Set<RangeID> = []
    var forgetting: [(token: UInt64, range: RangeID)] = []
    /// What is remembered about removed local replicas. At most one per range.
    var former: [RangeID: FormerReplica] = [:]
    /// The last applied entry of each range whose local replica was removed in an earlier epoch.
    let ends: [RangeID: LogPosition]
    /// At most `SnapshotLimits.uninitializedReplicasMax`.
    var uninitializedReplicas: [RangeID: UninitializedReplica] = [:]
    var pendingVotes: [PendingVote] = []
    /// The number of local replicas removed in this epoch. It is sent to peers in heartbeats.
    package internal(set) var replicasRetired: UInt64 = 0
    package internal(set) var metrics = ConsensusMetrics()

    /// `address` is the address to which home workers and other nodes send. `awaited` are the
    /// ranges that the home workers are about to open.
    package init(
        address: WorkerAddress, sendBuffer: SendBuffer, logPort: any LogPort,
        snapshots: (any SnapshotPort)? = nil,
        recovery: LogRecovery = LogRecovery(), awaited: Set<RangeID> = [],
        options: ConsensusOptions = ConsensusOptions()
    ) {
        self.address = address
        self.sendBuffer = sendBuffer
        logBatcher = LogBatcher(logPort: logPort, relaxedStores: options.relaxedStores)
        snapshotPort = snapshots
        large = LargeReplication(on: address.node)
        health = MachineHealth(options, recovery)
        self.awaited = awaited
        removed = recovery.removed
        ends = recovery.ends
        isLogDamaged = !recovery.damage.isEmpty
        self.options = options
        recovered = Dictionary(uniqueKeysWithValues: recovery.ranges.map { ($0.id, $0) })
        // Mix in the node ID: nodes that drew the same election timeouts would split the vote
        // forever.
        var source = SeededRandom(seed: options.seed ^ address.node.rawValue << 32)
        random = SeededRandom(seed: source.next())
        if wasLogEverDamaged, removed[Self.logDamageMarker] == nil {
            removed[Self.logDamageMarker] = 1
            batch(for: Self.logDamageMarker).remove(Self.logDamageMarker, replica: 1)
        }
    }

    // MARK: Events

    /// Handles a frame from a home worker on this node, or from another node's consensus machine.
    package func receive(_ kind: MessageKind, _ body: RawSpan, from sender: WorkerAddress) {
        var reader = ByteReader(body)
        do throws(ByteShortage) {
            if !recovery.ignoredNodes.isEmpty, recovery.ignoredNodes.contains(sender.node) {
                return
            }
            if kind == .recovery {
                receive(try RecoveryMessage(body), from: sender)
            } else if sender.node == address.node {
                try receiveFromHome(kind, body, &reader, sender)
            } else if health.copies.conflict == nil {
                // A report is also sent when a link opens, and does not show that the link works.
                if kind != .nodeHealth { peers.hear(sender.node) }
                try receiveFromNode(kind, body, &reader, sender)
            }
        } catch {
            metrics.damagedFrames += 1
        }
    }

    private func receiveFromHome(
        _ kind: MessageKind, _ body: RawSpan, _ reader: inout ByteReader, _ home: WorkerAddress
    ) throws(ByteShortage) {
        if kind == .entryProposal || kind == .markedProposal {
            let marks =
                kind == .markedProposal
                ? try MarkedProposal(body, reader: &reader)
                : MarkedProposal(range: try reader.readRangeID(body), isTransient: false)
            try propose(marks, body.extracting(reader.offset..<reader.end), from: home)
        } else if kind == .readRequest {
            read(try ReadPermit(body, reader: &reader))
        } else if kind == .entriesCovered {
            cover(try CoveredEntries(body, reader: &reader))
        } else if kind == .replicaOpened {
            openAndElect(try OpenedReplica(body, reader: &reader), home: home)
        } else if kind == .reconfigureRequest {
            receive(try ReconfigureRequest(body, reader: &reader))
        } else if kind == .snapshotUnused {
            endReceiving(try reader.readRangeID(body), .refused)
        } else if kind == .verification {
            retireDiverged(try VerificationMessage(body))
        } else if kind == .homeMove {
            try receive(try HomeMoveMessage(body), from: home)
        } else if kind == .replicaStopped {
            forget(try reader.readRangeID(body))
        } else if kind == .nodeRegistry {
            let nodeRegistry = try NodeRegistry(body)
            recovery.note(nodeRegistry)
            // An older registry may show the ID of a running front node as gone.
            guard nodeRegistry.version >= connectivity.links.nodeRegistry.version else { return }
            peers.remove(nodeRegistry.all(.gone))
            health.follow(nodeRegistry)
            followMembers(of: nodeRegistry)
        } else if kind == .nodeSilent {
            fitness.recordPeerUnreachable()
        } else if kind != .nodeMoved, kind != .gossipAddress {
            throw ByteShortage()
        }
    }

    func receiveFromNode(
        _ kind: MessageKind, _ body: RawSpan, _ reader: inout ByteReader, _ sender: WorkerAddress
    ) throws(ByteShortage) {
        if kind == .raft {
            try receiveMessage(body, &reader, from: sender)
        } else if kind == .largeWanted {
            serve(try LargeWanted(body, reader: &reader), to: sender)
        } else if kind == .largePart {
            try receiveEntryPart(body, from: sender)
        } else if kind == .snapshotPart {
            receivePart(try SnapshotPartMessage(body, reader: &reader), from: sender)
        } else if kind == .snapshotStatus {
            receiveUpdate(try SnapshotStatus(body, reader: &reader))
        } else if kind == .replicaQuery {
            respond(try ReplicaName(body, reader: &reader), to: sender)
        } else if kind == .replicaGone {
            receiveReplicaGone(try ReplicaName(body, reader: &reader), from: sender.node)
        } else if kind == .relayed {
            try receiveRelayed(body, &reader)
        } else if kind == .nodeHealth {
            health.record(try HealthReport(body, reader: &reader), from: sender.node)
        } else if kind == .nodeAlive {
            try receiveAlive(body, &reader, from: sender.node)
        } else {
            throw ByteShortage()
        }
    }

    package var snapshotMoments: [SnapshotMoment] { traffic.moments }

    func countDamagedFrame() { metrics.damagedFrames += 1 }

    /// Call once every `ConsensusOptions.tick`. `wallTime` is only compared with the clocks of
    /// other nodes.
    package func tick(now: Instant = .zero, wallTime: WallTime) {
        tickPeers(now: now, wallTime: wallTime)
        tickSending()
        tickReceiving()
        tickRecovery()
        let visitsQuiescent = mustVisitQuiescentGroups
        let isElectionTick = peers.ticks % electionStride == 0
        for group in groups.values where visitsQuiescent || !group.node.isQuiescent {
            checkMembership(group)
            if group.node.isQuiescent { wakeIfLeaderSilent(group) }
            if group.node.isQuiescent { continue }
            seekLeader(of: group)
            changeMembers(of: group)
            if isElectionTick || group.node.leader != .none {
                group.node.tick(campaignDelay: campaignDelay(in: group))
            }
            // Followers may have caught up even though nothing new was written.
            trim(group)
            if !group.bodies.isEmpty || !group.held.isEmpty { reviewLargeEntries(of: group) }
            markDirty(group)
        }
        if fitness.isHandingOver { handOver() }
    }

    /// Called when a batch has reached its required durability.
    package func complete(_ batch: LogBatch) {
        if batch.largeBytes > 0 { recordWritten(batch) }
        for write in logBatcher.complete(batch, tick: peers.ticks) {
            completeWrite(of: write.message, write.group)
        }
        if !forgetting.isEmpty { completeRetiring(batch.token) }
        if !pendingVotes.isEmpty { completeVotes(batch.token) }
        logBatcher.recycle(batch)
    }

    /// Ticks since the disk last completed a write, or 0 if no write is in flight.
    var diskStallTicks: Int { logBatcher.stallTicks(at: peers.ticks) }

    var syncedMark: LogMark { logBatcher.syncedMark }
    var logPort: any LogPort { logBatcher.logPort }

    func takeDiskTimes(at now: Instant) -> (sample: Duration?, stall: Duration) {
        logBatcher.takeTimes(at: now)
    }

    /// Called when the writes of `message` are on disk. Updates the in-memory log and delivers the
    /// responses that were waiting for them.
    private func completeWrite(of message: RaftMessage, _ group: RangeGroup) {
        guard let work = message.work, !group.isClosed else { return }
        if let state = work.hardState { group.log.save(state) }
        let others = logByteCount - group.log.byteCount
        group.log.append(message.entries)
        logByteCount = others + group.log.byteCount
        for response in work.responses {
            if response.to == group.node.id {
                _ = group.node.complete(response)
            } else {
                send(response, of: group)
            }
        }
        markDirty(group)
    }

    /// Processes the pending output of all groups and submits this turn's log batches. Afterwards
    /// the send buffer holds all messages of the turn.
    package func endTurn(now: Instant = .zero) {
        lastTurn = now
        agenda.reviewWatches(now: now)
        while let group = agenda.nextDirty() {
            if health.isDiskLate, !group.isClosed { group.applyUnwritten() }
            if !group.isClosed, group.node.hasReady { settle(group) }
            measureCommits(of: group, now: now)
            agenda.watch(group, now: now)
        }
        if !large.residents.isEmpty || large.intake.nextDeadline <= now { endLargeTurn() }
        logBatcher.submit(tick: peers.ticks, now: now)
        if !peers.nodes.isEmpty { applyDetours() }
    }

    /// When `endTurn` must be called even if no event occurs.
    package var nextDeadline: Instant { min(agenda.nextDeadline, large.intake.nextDeadline) }

    func markDirty(_ group: RangeGroup) { agenda.markDirty(group) }

    // MARK: Proposals

    private func propose(
        _ marks: MarkedProposal, _ rest: RawSpan, from home: WorkerAddress
    ) throws(ByteShortage) {
        let range = marks.range
        var entry = rest.array
        if let ticket = marks.ticket {
            guard let deposited = sendBuffer.buffers?.take(ticket) else { throw ByteShortage() }
            entry = deposited
        }
        // If there is no group, the replica has been removed.
        var result = ProposalResult.dropped
        if let ticket = marks.bodyTicket {
            let group = groups[range].flatMap { $0.takesProposals(from: home) ? $0 : nil }
            let refused = try proposeLarge(entry, ticket: ticket, to: group)
            if let group { markDirty(group) }
            guard let refused else { return metrics.proposals += 1 }
            entry = refused
        } else if let group = groups[range], group.takesProposals(from: home) {
            result = group.propose(entry, tick: peers.ticks)
            if marks.isTransient, case .appended(let id) = result { noteTransient(id, of: group) }
            markDirty(group)
        }
        switch result {
        case .appended, .ignored, .passedOn: metrics.proposals += 1
        case .dropped:
            metrics.refusals += 1
            sendBuffer.send(.entryRefused, to: home) { writer in
                entry.withUnsafeBytes { RefusedEntry.encode(range, $0, into: &writer) }
            }
        }
    }

    private func noteTransient(_ entry: EntryID, of group: RangeGroup) {
        guard group.isAlone, peers.nodes.isEmpty,
            group.unwritten.noteTransient(entry.index, groupCount: groups.count, tick: peers.ticks)
        else { return }
        requestCheckpointOfHome(of: group)
    }

    /// Compacts the log, on disk and in memory, after the state store has covered it up to an
    /// entry.
    func cover(_ covered: CoveredEntries) {
        guard let group = groups[covered.range] else { return }
        if covered.index > group.covered.index {
            group.covered = covered
            // A follower that still needs these entries gets them from memory, or gets a snapshot.
            let position = LogPosition(index: covered.index, term: covered.term)
            if group.unwritten.drop(through: covered.index) {
                batch(for: covered.range).reset(covered.range, to: position)
                group.compactedIndex = covered.index
            }
            trim(group)
            compactLog(of: group)
        }
        resumeSending(covered, group)
    }

    /// Trims a group's in-memory log. A group may use the memory that the others leave free, and
    /// always at least its equal share, because a follower that receives a snapshot needs every
    /// entry written until it has caught up.
    private func trim(_ group: RangeGroup) {
        let others = logByteCount - group.log.byteCount
        let share = options.logMemoryMax / max(groups.count, 1)
        group.trim(
            through: neededIndex(of: group),
            byteCountMax: max(share, options.logMemoryMax - others))
        logByteCount = others + group.log.byteCount
    }

    /// The index up to which no follower will need entries, as far as this replica knows. A
    /// follower that is behind the start of the log is sent a snapshot and needs the entries after
    /// it.
    private func neededIndex(of group: RangeGroup) -> UInt64 {
        if group.isAlone { return .max }
        guard group.node.role == .leader else { return group.covered.index }
        var needed = UInt64.max
        for member in group.node.table.members {
            let sent = traffic.sending.first {
                $0.replica == member.id && $0.range == group.range
            }
            // A replica on a full disk may refuse the snapshot, and then needs the log.
            let mayRefuse =
                sent != nil && member.match >= group.log.base.index
                && group.members.node(of: member.id).map(fullPeers.contains) == true
            if let sent, !mayRefuse {
                needed = min(needed, max(member.match, sent.index ?? sent.needed))
            } else if member.next > group.log.base.index {
                needed = min(needed, member.match)
            }
        }
        return needed
    }

    // MARK: Raft output

    /// Sends the home worker the entries of the local log that `history` shows to be committed,
    /// before the replica is replaced or removed: see `TermHistory`.
    func applyKnown(_ history: TermHistory, upTo end: UInt64, _ group: RangeGroup) {
        let index = group.agreement(with: history, upTo: end)
        guard index > group.node.appliedIndex else { return }
        group.node.raiseCommit(upTo: index)
        settle(group)
    }

    func settle(_ group: RangeGroup) {
        group.node.takeReady(into: &ready)
        for message in ready.messages {
            if message.to == .appendThread {
                if logBatcher.add(message, of: group) == .durable {
                    completeWrite(of: message, group)
                }
            } else if message.to == .applyThread {
                apply(message, of: group)
            } else if !fullPeers.isEmpty, withhold(message, of: group) {
                continue
            } else if message.kind == .snapshot {
                beginSnapshot(to: message.to, of: group)
            } else {
                send(message, of: group)
            }
        }
        for state in ready.readStates { permit(state, group) }
        reportLeadership(of: group)
        if group.node.hasReady { markDirty(group) }
        if group.move != nil { resumeMove(of: group) }
    }

    func batch(for range: RangeID) -> LogBatch { logBatcher.batch(for: range) }

    /// Rewrites the uncovered entries of `ranges` at the end of the log. These ranges pin the
    /// oldest segment, and a checkpoint does not help because their entries are waiting for a
    /// quorum. This is done only while such entries make up less than half of the log; otherwise
    /// the rewriting would never stop.
    package func moveTails(of ranges: [RangeID], logBytes: Int) {
        for group in ranges.compactMap({ groups[$0] }) { dropCoveredBodies(of: group) }
        guard logBytes > 2 * groups.values.reduce(0, { $0 + $1.tailBytes }) else { return }
        for range in ranges {
            guard let group = groups[range], !logBatcher.isWriting(group), group.unwritten.isEmpty,
                group.node.appliedIndex == group.covered.index,
                group.log.lastIndex > group.covered.index,
                group.log.lastIndex == group.node.stableIndex, loadBodies(of: group),
                let tail = try? group.log.entries(
                    group.covered.index + 1..<group.log.lastIndex + 1, weightMax: .max)
            else { continue }
            logBatcher.rewrite(tail, of: group)
        }
    }

    /// Sends committed entries to the home worker. Local mail is never lost, so they count as
    /// applied immediately.
    private func apply(_ message: RaftMessage, of group: RangeGroup) {
        if group.node.role == .leader { metrics.leaderCommits &+= 1 }
        for entry in message.entries {
            metrics.entries += 1
            group.appliedTerm = entry.term
            group.history.note(LogPosition(index: entry.index, term: entry.term))
            var committed = CommittedEntry(
                range: group.range, index: entry.index, term: entry.term)
            var payload = entry.payload
            if entry.kind != .command {
                committed.isMembershipChange = true
                payload = change(entry, of: group)
            } else if entry.mayBeStub {
                payload = locate(entry, of: group, in: &committed)
            } else if let buffers = sendBuffer.buffers, payload.count >= buffers.bytesMin,
                CommitNoticePolicy.startsWithCommands(payload.span.bytes)
            {
                // The home worker must recognize a split from the message alone.
                committed.ticket = buffers.deposit(payload)
            }
            sendBuffer.send(.entryCommitted, to: group.home) {
                committed.encode(payload, into: &$0)
            }
        }
        for response in message.work?.responses ?? [] { _ = group.node.complete(response) }
        trim(group)
    }

    /// Applies a configuration change and returns the encoded members that result from it.
    private func change(_ entry: RaftEntry, of group: RangeGroup) -> [UInt8] {
        let change = ConfigurationChange(payload: entry.payload)
        if let forced = change.flatMap(ForcedConfigurationChange.init) {
            forced.apply(to: group)
        } else if let change {
            do throws(ConfigurationError) {
                group.members.follow(
                    try group.node.apply(change), newcomers: GroupMembers.newcomers(of: change))
            } catch {
                metrics.refusedChanges += 1
            }
        }
        peers.add(group.members, besides: address.node)
        var writer = ByteWriter(capacity: 64)
        group.members.encode(into: &writer)
        return writer.array
    }

    /// Reports leadership changes to the home worker. It becomes leader only after it has been sent
    /// every entry of earlier terms.
    private func reportLeadership(of group: RangeGroup) {
        let leads =
            group.node.role == .leader && group.appliedTerm == group.node.term
            && group.move?.ledTerm != group.node.term && !awaitsDowntime(group)
        let isSettled = leads || group.node.role != .leader
        var update = Leadership(
            range: group.range, term: group.node.term, isHere: leads,
            leader: isSettled ? group.node(of: group.node.leader) : nil)
        guard update != group.reportedLeadership else { return }
        group.reportedLeadership = update
        if leads { update.clockLead = -health.clocks.clusterLead(among: group.members.voters) }
        sendBuffer.send(.leadership, to: group.home) { update.encode(into: &$0) }
    }
}

/// Counters of a consensus machine since its start.
package struct ConsensusMetrics: Equatable, Sendable {
    package var proposals: UInt64 = 0
    package var refusals: UInt64 = 0
    /// Committed entries sent to their home workers.
    package var entries: UInt64 = 0
    /// The times that a leader has sent committed entries to its home worker.
    package var leaderCommits: UInt64 = 0
    package var refusedChanges: UInt64 = 0
    package var damagedFrames: UInt64 = 0
    /// Snapshots started for other nodes, and those that were delivered.
    package var snapshotsBegun: UInt64 = 0
    package var snapshotsSent: UInt64 = 0
    package var snapshotBytes: UInt64 = 0
    /// Snapshots installed on this node, and those that could not be used.
    package var snapshotsInstalled: UInt64 = 0
    package var snapshotsRefused: UInt64 = 0
    package var changesProposed: UInt64 = 0
    package var commitLatency = LatencyHistogram()
}
