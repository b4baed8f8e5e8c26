import Base
import Raft

/// A consensus machine's way to the disk that keeps the logs. Two conformers: the log's writer
/// thread, and the simulator's disk.
package protocol LogPort: AnyObject {
    /// Writes a finished batch; `ConsensusMachine.complete` follows once it is safe, in the order
    /// of writing for batches of equal durability.
    func write(_ batch: LogBatch)
}

/// How the groups of a node behave.
package struct ConsensusOptions: Sendable {
    /// Time between two calls of `tick`.
    package var tick: Duration = .milliseconds(50)
    package var heartbeatTicks = 2
    package var electionTicks = 20
    /// Bytes that a range has proposed and not yet committed when its home hears `refused`: the
    /// last entry before may be of any size.
    package var uncommittedBytesMax: UInt64 = 32 << 20
    /// Bytes of entries in one message to another node, and of messages under way.
    package var messageBytesMax: UInt64 = 1 << 20
    package var inflightBytesMax: UInt64 = 16 << 20
    /// Memory of entries that are applied here and that others may still lack, over all ranges.
    /// Whom that does not reach is sent a snapshot.
    package var logMemoryMax = 256 << 20
    /// Election timeouts until a replica is given up whose log is here and whose state is not: its
    /// home may still be applying what goes before the cut that brings the range back.
    package var orphanTimeouts = 60
    /// Workers of this node, each of which may be the home of a range.
    package var workers = 1
    /// Stores whose entries need not survive a power cut to count: the operator's choice.
    package var relaxedStores: Set<StoreKind> = []
    /// The node's life: rises with each start.
    package var epoch = LivenessEpoch(0)
    package var seed: UInt64 = 1

    package init() {}
}

/// Orders the entries of all ranges that a node replicates: one Raft group each.
///
/// Owned by the node's cluster loop. Entries come from the homes of the replicas and go back to
/// them once a majority has them on disk; it looks at none of them. The order that safety needs
/// stands here, and the simulator runs it as it is: entries and votes go to the disk first
/// (`LogPort`), what they promise leaves in `complete`, and only what is committed and on this
/// node's own disk is applied.
/// ```
///  home -- entryProposal -> receive -> [group] -> endTurn -> LogDoor -> complete -> [group]
///  home <- entryCommitted ------------------------ endTurn <--------------------------+
/// ```
/// Bounded by the ranges of the node and, for each, by `ConsensusOptions`.
package final class ConsensusMachine {
    package let address: WorkerAddress
    let sendBuffer: SendBuffer
    package let options: ConsensusOptions
    /// Nil where no other node is ever sent anything.
    let snapshotPort: (any SnapshotPort)?
    /// What the disk has of each range, until its home opens it.
    var recovered: [RangeID: LogRecovery.Range]
    /// Ranges whose state is on disk, until their homes have opened them: before that nobody knows
    /// which replicas are here, nor which will be cut off them.
    var awaited: Set<RangeID>
    /// The log may have lost votes and entries, also of ranges that it does not name any more.
    let isLogDamaged: Bool
    /// That, now or in an earlier life: replicas of which nothing is known may have been here.
    let hasForgotten: Bool
    /// What says so in the log: a removed replica of a range that there never is.
    private static let forgottenMark = RangeID(store: .system, number: .max)
    var groups: [RangeID: RangeGroup] = [:]
    /// Memory of the entries of all groups.
    var logByteCount = 0
    /// Groups that may have something to say, in the order in which that came about.
    private var dirty: [RangeGroup] = []
    /// The log writes of this turn, and those in flight.
    private var logBatcher: LogBatcher
    var random: SeededRandom
    private var ready = Ready()
    var peers = NodeTable()
    /// See `beginShutdown`.
    var isEnding = false
    /// Tick in which a living node was found not to answer this one: see `recordPeerUnreachable`.
    var unreachableSince: Int?
    var traffic = SnapshotTraffic()
    var recovery = RecoveryState()
    /// The highest replica id of each range that this node had and has no more.
    var removed: [RangeID: UInt64]
    /// Ranges whose replica here was given up in this life: the next one is certainly new.
    var tombstoned: Set<RangeID> = []
    /// Ranges whose replica here has ended, until the log has forgotten them; and the batches that
    /// have that.
    var retiring: Set<RangeID> = []
    var forgetting: [(token: UInt64, range: RangeID)] = []
    /// Of ranges that this node had. One for each range at most.
    var former: [RangeID: FormerReplica] = [:]
    /// The last entry that was applied of a range whose replica ended in an earlier life.
    let ends: [RangeID: LogPosition]
    /// At most `SnapshotLimits.uninitializedReplicasMax`.
    var uninitializedReplicas: [RangeID: UninitializedReplica] = [:]
    var pendingVotes: [PendingVote] = []
    /// Replicas that this node had to let go of: its neighbours hear the number.
    package internal(set) var replicasRetired: UInt64 = 0
    package internal(set) var metrics = ConsensusMetrics()

    /// `address` is the one to which homes and other nodes send; `awaited` are the ranges that
    /// homes are about to open.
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
        self.awaited = awaited
        removed = recovery.removed
        ends = recovery.ends
        isLogDamaged = !recovery.damage.isEmpty
        hasForgotten = isLogDamaged || recovery.removed[Self.forgottenMark] != nil
        self.options = options
        recovered = Dictionary(uniqueKeysWithValues: recovery.ranges.map { ($0.id, $0) })
        // Nodes that draw the same election timeouts would stand against each other for ever.
        var source = SeededRandom(seed: options.seed ^ address.node.rawValue << 32)
        random = SeededRandom(seed: source.next())
        if hasForgotten, removed[Self.forgottenMark] == nil {
            removed[Self.forgottenMark] = 1
            batch(for: Self.forgottenMark).remove(Self.forgottenMark, replica: 1)
        }
    }

    // MARK: Events

    /// A frame from a home on this node, or from another node's machine.
    package func receive(_ kind: MessageKind, _ body: RawSpan, from sender: WorkerAddress) {
        var reader = ByteReader(body)
        do throws(ByteShortage) {
            if !recovery.shunned.isEmpty, recovery.shunned.contains(sender.node) { return }
            if kind == .recovery {
                receive(try RecoveryMessage(body), from: sender)
            } else if sender.node == address.node {
                try receiveFromHome(kind, body, &reader, sender)
            } else {
                peers.hear(sender.node)
                try receiveFromNode(kind, body, &reader, sender)
            }
        } catch {
            metrics.damagedFrames += 1
        }
    }

    private func receiveFromHome(
        _ kind: MessageKind, _ body: RawSpan, _ reader: inout ByteReader, _ home: WorkerAddress
    ) throws(ByteShortage) {
        if kind == .entryProposal {
            try propose(body, &reader, from: home)
        } else if kind == .readRequest {
            read(try ReadPermit(body, reader: &reader))
        } else if kind == .entriesCovered {
            cover(try CoveredEntries(body, reader: &reader))
        } else if kind == .replicaOpened {
            open(try OpenedReplica(body, reader: &reader), home: home)
        } else if kind == .reconfigureRequest {
            receive(try ReconfigureRequest(body, reader: &reader))
        } else if kind == .snapshotUnused {
            endReceiving(try reader.readRangeID(body), .refused)
        } else if kind == .replicaStopped {
            forget(try reader.readRangeID(body))
        } else if kind == .nodeRegistry {
            let nodeRegistry = try NodeRegistry(body)
            peers.remove(nodeRegistry.all(.gone))
            recovery.note(nodeRegistry)
        } else if kind == .nodeSilent {
            recordPeerUnreachable()
        } else if kind != .nodeMoved, kind != .gossipAddress {
            throw ByteShortage()
        }
    }

    private func receiveFromNode(
        _ kind: MessageKind, _ body: RawSpan, _ reader: inout ByteReader, _ sender: WorkerAddress
    ) throws(ByteShortage) {
        if kind == .raft {
            try receiveMessage(body, &reader, from: sender)
        } else if kind == .snapshotPart {
            receivePart(try SnapshotPartMessage(body, reader: &reader), from: sender)
        } else if kind == .snapshotStatus {
            receiveUpdate(try SnapshotStatus(body, reader: &reader))
        } else if kind == .replicaQuery {
            respond(try ReplicaName(body, reader: &reader), to: sender)
        } else if kind == .replicaGone {
            receiveGone(try ReplicaName(body, reader: &reader))
        } else if kind == .nodeAlive {
            try receiveAlive(body, &reader, from: sender.node)
        } else {
            throw ByteShortage()
        }
    }

    package var snapshotMoments: [SnapshotMoment] { traffic.moments }

    func recordDamage() { metrics.damagedFrames += 1 }

    /// `ConsensusOptions.tick` has passed. `wallTime` is only compared with that of other nodes.
    package func tick(wallTime: WallTime) {
        tickPeers(wallTime: wallTime)
        tickSending()
        tickReceiving()
        tickRecovery()
        for group in groups.values.sorted(by: { $0.range < $1.range }) {
            askWhetherMember(group)
            if group.node.isQuiescent { wakeOrphan(group) }
            if group.node.isQuiescent { continue }
            seekLeader(of: group)
            changeMembers(of: group)
            group.node.tick()
            // Others may have caught up, though nothing more is written.
            trim(group)
            markDirty(group)
        }
        if mustHandOver { handOver() }
    }

    /// A batch is as safe as it was to be.
    package func complete(_ batch: LogBatch) {
        for write in logBatcher.complete(batch, tick: peers.ticks) {
            keepPromises(of: write.message, write.group)
        }
        if !forgetting.isEmpty { completeRetiring(batch.token) }
        if !pendingVotes.isEmpty { completeVotes(batch.token) }
        logBatcher.recycle(batch)
    }

    /// Ticks since the disk was last heard, while there is something to write.
    var diskSilence: Int { logBatcher.stallTicks(at: peers.ticks) }

    /// What a message had to wait for is on disk: now it may be said.
    private func keepPromises(of message: RaftMessage, _ group: RangeGroup) {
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

    /// Carries out what the turn has brought about; the outbox is complete afterwards.
    package func endTurn() {
        while !dirty.isEmpty {
            let work = dirty
            dirty.removeAll(keepingCapacity: true)
            for group in work {
                group.isDirty = false
                if !group.isClosed, group.node.hasReady { settle(group) }
            }
        }
        logBatcher.submit(tick: peers.ticks)
    }

    func markDirty(_ group: RangeGroup) {
        if group.isDirty { return }
        group.isDirty = true
        dirty.append(group)
    }

    // MARK: Proposals

    private func propose(
        _ body: RawSpan, _ reader: inout ByteReader, from home: WorkerAddress
    ) throws(ByteShortage) {
        let range = try reader.readRangeID(body)
        let entry = body.extracting(reader.offset..<reader.end)
        // Without a group: the replica has been given up.
        var result = ProposalResult.dropped
        if let group = groups[range] {
            result = group.node.propose(entry.array)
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

    /// The state store has everything up to an entry: the log may forget it, on disk and in memory.
    func cover(_ covered: CoveredEntries) {
        guard let group = groups[covered.range] else { return }
        if covered.index > group.covered.index {
            group.covered = covered
            // Who still lacks something of it gets it from memory, or a snapshot.
            batch(for: covered.range).compact(
                covered.range, through: LogPosition(index: covered.index, term: covered.term))
            trim(group)
        }
        goOnSending(covered, group)
    }

    /// A group has what the others leave free, and its share in any case: whoever takes a snapshot
    /// needs all that is written until it has caught up.
    private func trim(_ group: RangeGroup) {
        let others = logByteCount - group.log.byteCount
        let share = options.logMemoryMax / max(groups.count, 1)
        group.trim(
            through: neededIndex(of: group),
            byteCountMax: max(share, options.logMemoryMax - others))
        logByteCount = others + group.log.byteCount
    }

    /// Up to here nobody will ask this replica for entries, as far as it knows. Whom the log does
    /// not reach any more is sent a snapshot, and needs what comes behind that.
    private func neededIndex(of group: RangeGroup) -> UInt64 {
        if group.isAlone { return .max }
        guard group.node.role == .leader else { return group.covered.index }
        var needed = UInt64.max
        for member in group.node.table.members {
            let sent = traffic.sending.first {
                $0.replica == member.id && $0.range == group.range
            }
            if let sent {
                needed = min(needed, max(member.match, sent.index ?? sent.needed))
            } else if member.next > group.log.base.index {
                needed = min(needed, member.match)
            }
        }
        return needed
    }

    // MARK: What a group wants

    /// Hands the home what is committed of this replica's own log, before something else takes its
    /// place: see `TermHistory`.
    func applyKnown(_ history: TermHistory, upTo end: UInt64, _ group: RangeGroup) {
        let index = group.agreement(with: history, upTo: end)
        guard index > group.node.appliedIndex else { return }
        group.node.learnCommit(upTo: index)
        settle(group)
    }

    func settle(_ group: RangeGroup) {
        group.node.takeReady(into: &ready)
        for message in ready.messages {
            if message.to == .appendThread {
                if logBatcher.add(message, of: group) == .durable {
                    keepPromises(of: message, group)
                }
            } else if message.to == .applyThread {
                apply(message, of: group)
            } else if message.kind == .snapshot {
                beginSnapshot(to: message.to, of: group)
            } else {
                send(message, of: group)
            }
        }
        for state in ready.readStates { permit(state, group) }
        tellRole(of: group)
        if group.node.hasReady { markDirty(group) }
    }

    func batch(for range: RangeID) -> LogBatch { logBatcher.batch(for: range) }

    /// The log on disk cannot be cut because of what these ranges have in its oldest part. Where no
    /// checkpoint helps, since the entries wait for a majority, they are written once more, at the
    /// log's end. Only while they are the smaller part of it: else it would never come to rest.
    package func moveTails(of ranges: [RangeID], logBytes: Int) {
        guard logBytes > 2 * groups.values.reduce(0, { $0 + $1.tailBytes }) else { return }
        for range in ranges {
            guard let group = groups[range], !logBatcher.isWriting(group),
                group.node.appliedIndex == group.covered.index,
                group.log.lastIndex > group.covered.index,
                let tail = try? group.log.entries(
                    group.covered.index + 1..<group.log.lastIndex + 1, weightMax: .max)
            else { continue }
            logBatcher.rewrite(tail, of: group)
        }
    }

    /// Hands committed entries to the home. Its mail is as good as its word: nothing is lost on the
    /// way, so they count as applied.
    private func apply(_ message: RaftMessage, of group: RangeGroup) {
        for entry in message.entries {
            metrics.entries += 1
            group.appliedTerm = entry.term
            group.history.note(LogPosition(index: entry.index, term: entry.term))
            var committed = CommittedEntry(
                range: group.range, index: entry.index, term: entry.term)
            var payload = entry.payload
            if entry.kind != .command {
                committed.isChangeOfMembers = true
                payload = change(entry, of: group)
            }
            sendBuffer.send(.entryCommitted, to: group.home) {
                committed.encode(payload, into: &$0)
            }
        }
        for response in message.work?.responses ?? [] { _ = group.node.complete(response) }
        trim(group)
    }

    /// Puts a change of the configuration into force; returns the members that follow from it.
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

    /// The home leads once it has every entry of earlier terms: those went before.
    private func tellRole(of group: RangeGroup) {
        let leads = group.node.role == .leader && group.appliedTerm == group.node.term
        let isSettled = leads || group.node.role != .leader
        var update = Leadership(
            range: group.range, term: group.node.term, isHere: leads,
            leader: isSettled ? group.node(of: group.node.leader) : nil)
        guard update != group.told else { return }
        group.told = update
        if leads { update.clockLead = peers.clockLead(over: group.members.voters) }
        sendBuffer.send(.leadership, to: group.home) { update.encode(into: &$0) }
    }
}

/// What a consensus machine has done since its start.
package struct ConsensusMetrics: Equatable, Sendable {
    package var proposals: UInt64 = 0
    package var refusals: UInt64 = 0
    /// Entries handed to their homes.
    package var entries: UInt64 = 0
    package var refusedChanges: UInt64 = 0
    package var damagedFrames: UInt64 = 0
    /// Snapshots begun for others, and received by them.
    package var snapshotsBegun: UInt64 = 0
    package var snapshotsSent: UInt64 = 0
    package var snapshotBytes: UInt64 = 0
    /// Snapshots that took the place of a replica here, and those that could not be used.
    package var snapshotsInstalled: UInt64 = 0
    package var snapshotsRefused: UInt64 = 0
    package var changesProposed: UInt64 = 0
}
