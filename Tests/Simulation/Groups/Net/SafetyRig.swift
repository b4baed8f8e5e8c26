import Base
import Raft

/// One replica of `SafetyRig`. A crash loses the Raft node and all pending storage work. The
/// contents of `disk` survive, except for a commit index that was never synced.
final class RigReplica {
    let disk: MemoryLog
    /// Valid only while `isUp`.
    var node: RaftNode
    var isUp = true
    var appendWork: [RaftMessage] = []
    var applyWork: [RaftMessage] = []
    var syncedState = HardState()
    /// The state machine: a checksum of the applied payloads, and the last applied entry.
    var machine: RaftSnapshot

    var id: ReplicaID { node.id }

    init(_ options: RaftOptions, from start: RaftSnapshot, _ lines: LineSink) {
        disk = MemoryLog()
        disk.install(start)
        machine = start
        node = RaftNode(options, reading: disk, lines: lines)
    }
}

/// Runs a Raft group on one thread, with faults derived from a seed. Messages are lost, duplicated
/// and reordered, replicas crash at every stage of a batch, logs are compacted, and members are
/// added and removed.
struct SafetyRig {
    private(set) var replicas: [RigReplica] = []
    private(set) var ledger = SafetyLedger()
    /// The first violation that was found.
    private(set) var fault: String?
    private(set) var crashCount = 0
    private(set) var snapshotCount = 0
    private(set) var changeCount = 0
    /// Whether the run changes the membership. Such a group may end up permanently without a
    /// leader, for the reason given at `RaftNode.propose`.
    let changesMembers: Bool
    private var messages: [RaftMessage] = []
    private var random: SeededRandom
    private var options = RaftOptions(id: ReplicaID(1))
    private var proposalCount: UInt64 = 0
    private let lines: LineSink

    init(count: Int, random: SeededRandom, lines: LineSink) {
        self.random = random
        self.lines = lines
        changesMembers = self.random.chance(percent: 40)
        options.electionTicks = 5
        options.hasAsynchronousStorage = self.random.chance(percent: 60)
        options.hasPreVote = self.random.chance(percent: 50)
        options.checksQuorum = self.random.chance(percent: 50)
        options.isQuiescenceAllowed = options.checksQuorum && self.random.chance(percent: 50)
        options.inflightCountMax = 1 + self.random.below(4)
        options.messageWeightMax = self.random.chance(percent: 50) ? 40 : .max
        let start = RaftSnapshot(
            last: EntryID(term: 1, index: 1),
            configuration: GroupConfiguration(voters: (1...UInt64(count)).map(ReplicaID.init)),
            content: [0])
        options.applied = 1
        for number in 1...UInt64(count) {
            options.id = ReplicaID(number)
            options.seed = self.random.next()
            replicas.append(RigReplica(options, from: start, lines))
        }
    }

    private mutating func restart(_ replica: RigReplica) {
        replica.disk.save(replica.syncedState)
        replica.machine = (try? replica.disk.snapshot()) ?? RaftSnapshot()
        options.id = replica.id
        options.seed = random.next()
        options.applied = replica.machine.last.index
        replica.node = RaftNode(options, reading: replica.disk, lines: lines)
        replica.isUp = true
    }

    private mutating func note(_ fault: String?) {
        if self.fault == nil { self.fault = fault }
    }

    /// Performs one random action on a random replica.
    mutating func step() {
        let replica = replicas[random.below(replicas.count)]
        guard replica.isUp else {
            if random.chance(percent: 10) { restart(replica) }
            return
        }
        switch random.below(100) {
        case 0..<12: replica.node.tick()
        case 12..<55: deliverAny()
        case 55..<75: handleBatch(replica)
        case 75..<85: workOnLog(replica)
        case 85..<93: workOnMachine(replica)
        case 93..<97: propose(replica)
        case 97: compact(replica)
        case 98: change(replica)
        default: if random.chance(percent: 30) { crash(replica) }
        }
    }

    private mutating func crash(_ replica: RigReplica) {
        replica.isUp = false
        replica.appendWork = []
        replica.applyWork = []
        crashCount += 1
    }
}

// MARK: - Network

extension SafetyRig {
    private mutating func deliverAny() {
        guard !messages.isEmpty else { return }
        let position = random.below(messages.count)
        let message = messages[position]
        if !random.chance(percent: 5) { messages.remove(at: position) }
        if !random.chance(percent: 10) { return deliver(message) }
        reportSnapshot(message, isDelivered: false)
    }

    private mutating func deliver(_ message: RaftMessage) {
        let replica = replicas[Int(message.to.rawValue) - 1]
        reportSnapshot(message, isDelivered: replica.isUp)
        guard replica.isUp else { return }
        replica.node.receive(message)
        observe(replica)
    }

    /// Reports to the sender whether its snapshot was delivered, as the transport does.
    private func reportSnapshot(_ message: RaftMessage, isDelivered: Bool) {
        let sender = replicas[Int(message.from.rawValue) - 1]
        guard message.kind == .snapshot, sender.isUp else { return }
        sender.node.reportSnapshot(to: message.to, isDelivered: isDelivered)
    }

    /// Records the replica's commit index if it is the leader. Called after every input to the
    /// replica.
    private mutating func observe(_ replica: RigReplica) {
        if replica.node.role == .leader { ledger.commit(replica.node, replica.disk) }
    }
}

// MARK: - Batches and storage

extension SafetyRig {
    private mutating func handleBatch(_ replica: RigReplica) {
        let ready = replica.node.ready()
        if ready.softState?.role == .leader { note(ledger.lead(replica.node, replica.disk)) }
        if options.hasAsynchronousStorage {
            route(ready.messages, from: replica)
            return
        }
        if random.chance(percent: 1) { return crash(replica) }
        persist(replica, ready.hardState, ready.entries, ready.snapshot, isSynced: ready.mustSync)
        if random.chance(percent: 1) { return crash(replica) }
        messages += ready.messages
        apply(ready.committedEntries, on: replica)
        replica.node.advance()
        observe(replica)
    }

    private mutating func route(_ sent: [RaftMessage], from replica: RigReplica) {
        for message in sent {
            switch message.to {
            case .appendThread: replica.appendWork.append(message)
            case .applyThread: replica.applyWork.append(message)
            default: messages.append(message)
            }
        }
    }

    private mutating func persist(
        _ replica: RigReplica, _ state: HardState?, _ entries: [RaftEntry],
        _ snapshot: RaftSnapshot?, isSynced: Bool
    ) {
        note(ledger.write(entries))
        if let state { replica.disk.save(state) }
        // A sync makes all earlier writes durable.
        if isSynced { replica.syncedState = replica.disk.hardState }
        if let snapshot {
            replica.disk.install(snapshot)
            replica.machine = snapshot
            snapshotCount += 1
        }
        replica.disk.append(entries)
    }

    private mutating func workOnLog(_ replica: RigReplica) {
        guard !replica.appendWork.isEmpty else { return }
        let message = replica.appendWork.removeFirst()
        guard let work = message.work else { return }
        persist(replica, work.hardState, message.entries, work.snapshot, isSynced: true)
        respond(work.responses, to: replica)
    }

    private mutating func workOnMachine(_ replica: RigReplica) {
        guard !replica.applyWork.isEmpty else { return }
        let message = replica.applyWork.removeFirst()
        apply(message.entries, on: replica)
        respond(message.work?.responses ?? [], to: replica)
    }

    private mutating func respond(_ responses: [RaftMessage], to replica: RigReplica) {
        for response in responses {
            if response.to == replica.id {
                _ = replica.node.complete(response)
                observe(replica)
            } else {
                messages.append(response)
            }
        }
    }

    private mutating func apply(_ entries: [RaftEntry], on replica: RigReplica) {
        // Skip entries that a snapshot covered while this work was queued.
        for entry in entries where entry.index > replica.machine.last.index {
            note(ledger.apply(entry, by: replica.id))
            if entry.index != replica.machine.last.index + 1 {
                note("\(replica.id) applies \(entry.index) after \(replica.machine.last.index)")
            }
            replica.machine.last = entry.id
            replica.machine.content[0] ^= entry.payload.last ?? 0
            guard entry.kind != .command, let change = ConfigurationChange(payload: entry.payload)
            else { continue }
            if let changed = try? replica.node.apply(change) {
                replica.machine.configuration = changed
                changeCount += 1
            }
        }
    }
}

// MARK: - Requests

extension SafetyRig {
    private mutating func propose(_ replica: RigReplica) {
        proposalCount += 1
        var writer = ByteWriter()
        writer.append(bigEndian: proposalCount)
        if proposalCount % 64 < 32 {
            _ = replica.node.propose(writer.array)
        } else {
            _ = replica.node.proposeDeferringNotice(writer.array, skipsSpares: true)
        }
    }

    /// Compacts the log up to the last applied entry. A restart then begins from that state.
    private mutating func compact(_ replica: RigReplica) {
        let last = replica.machine.last
        guard last.index > replica.disk.base.index, last.index <= replica.disk.lastIndex else {
            return
        }
        replica.disk.note(replica.machine)
        try? replica.disk.compact(upTo: last.index)
    }

    private mutating func change(_ replica: RigReplica) {
        guard changesMembers, replica.node.role == .leader else { return }
        if replica.node.configuration.voters.isJoint {
            _ = replica.node.propose(ConfigurationChange([]))
            return
        }
        var changes: [ReplicaChange] = []
        for _ in 0...random.below(2) {
            let kinds: [ReplicaChange.Kind] = [.addVoter, .addVoter, .addLearner, .remove]
            let id = ReplicaID(UInt64(1 + random.below(replicas.count)))
            changes.append(ReplicaChange(kinds[random.below(kinds.count)], id))
        }
        _ = replica.node.propose(
            ConfigurationChange(
                changes, transition: random.chance(percent: 50) ? .automatic : .jointExplicit))
    }
}

// MARK: - Liveness after healing

extension SafetyRig: CustomStringConvertible {
    /// The Raft state of every replica, one per line.
    var description: String {
        replicas.map { replica in
            guard replica.isUp else { return "\(replica.id) down" }
            return "\(replica.id) \(replica.node.role) term \(replica.node.term) leader "
                + "\(replica.node.leader) commit \(replica.node.committedIndex) applied "
                + "\(replica.machine.last.index) last \(replica.node.lastEntry) "
                + "\(replica.node.configuration)"
        }.joined(separator: "\n")
    }
}

extension SafetyRig {
    /// Heals all faults. Returns true if the group then commits a new entry and all voters apply it
    /// within the round limit.
    mutating func recovers() -> Bool {
        for replica in replicas where !replica.isUp { restart(replica) }
        for replica in replicas { replica.node.wake() }
        var goal: UInt64?
        for round in 0..<5000 {
            for replica in replicas {
                if round % 3 == 0 { replica.node.tick() }
                if replica.node.hasReady { settle(replica) }
            }
            let sent = messages
            messages = []
            for message in sent { deliver(message) }
            if let goal, hasApplied(goal) { return true }
            guard goal == nil || round % 100 == 99 else { continue }
            let leaders = replicas.filter { $0.node.role == .leader }
            guard let leader = leaders.max(by: { $0.node.term < $1.node.term }) else { continue }
            if case .appended(let id) = leader.node.propose([1]) { goal = id.index }
        }
        return false
    }

    /// Handles one batch and all pending storage work.
    private mutating func settle(_ replica: RigReplica) {
        handleBatch(replica)
        while !replica.appendWork.isEmpty { workOnLog(replica) }
        while !replica.applyWork.isEmpty { workOnMachine(replica) }
        // Keep the snapshot current, as if it were created on demand.
        if replica.machine.last.index >= replica.disk.base.index {
            replica.disk.note(replica.machine)
        }
        if !replica.isUp { restart(replica) }
    }

    private func hasApplied(_ index: UInt64) -> Bool {
        guard let most = replicas.max(by: { $0.machine.last.index < $1.machine.last.index }) else {
            return false
        }
        return most.machine.configuration.voters.incoming.ids.allSatisfy {
            replicas[Int($0.rawValue) - 1].machine.last.index >= index
        }
    }
}
