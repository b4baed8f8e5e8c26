import Base
import KV
import Raft
import RangeSimulation
import Testing

/// Checks which part of its log a replica keeps when a snapshot replaces its state.
struct RejoinTests {
    /// A disk with entries 2 to 6, all of term 2. The log is compacted up to entry 1.
    private static func diskWithEntries() throws -> SimulatedDisk {
        let disk = SimulatedDisk(seed: 1)
        let batch = LogBatch()
        batch.setVote(
            StoredVote(replica: 2, term: 3, vote: 1, commit: 1), of: IsolatedConsensus.range)
        batch.reset(IsolatedConsensus.range, to: LogPosition(index: 1, term: 1))
        batch.beginEntries(of: IsolatedConsensus.range, at: 2)
        for _ in 2...6 { batch.appendEntry(term: 2, kind: 0, [7].span.bytes) }
        let (log, _) = try EntryLog.open(disk, as: IsolatedConsensus.identity)
        try log.append([batch])
        try log.sync()
        return disk
    }

    @Test("a new learner sends nothing to its predecessor on the same node")
    func predecessor() throws {
        let node = try IsolatedConsensus(SimulatedDisk(seed: 1))
        node.open(5, term: 2, on: [1, 2, 3], learners: [2])
        node.wait()
        #expect(node.mail(to: WorkerAddress(node: NodeID(1), worker: .consensus)).contains(.raft))
        #expect(node.mail(to: WorkerAddress(node: NodeID(2), worker: .consensus)).isEmpty)
    }

    @Test("a log that conflicts with the state's last entry is reset, and the vote is kept")
    func contradiction() throws {
        let disk = try Self.diskWithEntries()
        // Power failed after the snapshot was installed and before the log recorded the
        // installation.
        let machine = try IsolatedConsensus(disk)
        machine.open(4, term: 3)
        let stored = try #require(machine.stored)
        #expect(stored.compacted == LogPosition(index: 4, term: 3) && stored.entries.isEmpty)
        #expect(stored.vote.term == 3 && stored.vote.vote == 1)
    }

    @Test("a replica that installed a snapshot does not vote twice in a term")
    func keepsItsVote() throws {
        let machine = try IsolatedConsensus(SimulatedDisk(seed: 1))
        machine.open(1, term: 1)
        #expect(machine.votes(for: 1, term: 5, index: 60) == true)
        machine.open(50, term: 4)
        #expect(machine.votes(for: 3, term: 5, index: 60) == false)
        #expect(machine.votes(for: 3, term: 6, index: 60) == true)
        #expect(machine.stored?.compacted == LogPosition(index: 50, term: 4))
    }

    @Test("an uninitialized replica votes once per term, even across a restart")
    func newcomerVotes() throws {
        let disk = SimulatedDisk(seed: 1)
        let machine = try IsolatedConsensus(disk)
        // The range may be about to be split off from a local range.
        #expect(machine.votes(for: 1, term: 5, index: 60) == nil)
        machine.wait()
        #expect(machine.votes(for: 1, term: 5, index: 60) == true)
        #expect(machine.votes(for: 3, term: 5, index: 60) == false)
        let next = try IsolatedConsensus(disk)
        #expect(next.votes(for: 3, term: 5, index: 60) == nil)
        next.wait()
        #expect(next.votes(for: 3, term: 5, index: 60) == false)
        // The vote still holds after the state has arrived.
        next.open(50, term: 4)
        #expect(next.votes(for: 3, term: 5, index: 60) == false)
        #expect(next.votes(for: 3, term: 6, index: 60) == true)
    }

    /// The range's home worker is still loading while another worker forwards messages from other
    /// nodes. The awaited range is either the range itself or the range that it is about to be
    /// split from.
    @Test(
        "a replica keeps its log however long its home takes to load",
        arguments: [1, 2] as [UInt64])
    func slowHome(awaited: UInt64) throws {
        let machine = try IsolatedConsensus(
            try Self.diskWithEntries(), awaited: [RangeID(store: .inbox, number: awaited)])
        for _ in 0..<3 {
            _ = machine.respond(toHeartbeatOf: 1, term: 3)
            machine.wait()
        }
        #expect(machine.stored?.entries.count == 5)
        machine.open(1, term: 1)
        #expect(machine.respond(toHeartbeatOf: 1, term: 3)?.kind == .heartbeatResponse)
    }

    /// The range was split from another one after the last checkpoint, and the home worker has not
    /// yet replayed the split.
    @Test("a replica with a log is abandoned only long after its home should have reopened it")
    func slowReplay() throws {
        for returns in [true, false] {
            let machine = try IsolatedConsensus(try Self.diskWithEntries())
            for _ in 0..<4 {
                #expect(machine.respond(toHeartbeatOf: 1, term: 3) == nil)
                machine.wait()
            }
            if returns { machine.open(1, term: 1) } else { for _ in 0..<20 { machine.wait() } }
            let response = machine.respond(toHeartbeatOf: 1, term: 3)
            #expect((response?.kind == .heartbeatResponse) == returns)
            #expect(machine.stored?.entries.count == (returns ? 5 : nil))
            let leader = WorkerAddress(node: NodeID(1), worker: .consensus)
            #expect(machine.departures(toldTo: leader).isEmpty == returns)
        }
    }

    @Test("uncommitted entries do not prevent the deletion of earlier log segments")
    func movesItsTail() throws {
        let disk = try Self.diskWithEntries()
        let oldest = try #require(disk.segments().first)
        let machine = try IsolatedConsensus(disk)
        machine.open(1, term: 1)
        #expect(disk.segments().contains(oldest))
        machine.moveTail()
        disk.restart()
        let (_, recovery) = try EntryLog.open(disk, as: IsolatedConsensus.identity)
        #expect(!disk.segments().contains(oldest))
        let range = try #require(recovery.ranges.first)
        #expect(recovery.damage.isEmpty && range.vote.term == 3)
        #expect(range.firstIndex == 2 && range.entries.map(\.term) == [2, 2, 2, 2, 2])
    }

    /// This can happen without fsync. The leader would wait forever for the replica's missing
    /// entries.
    @Test("a replica whose disk lost acknowledged entries is removed so that it can be replaced")
    func lostEntries() throws {
        let machine = try IsolatedConsensus(try Self.diskWithEntries())
        machine.open(1, term: 1)
        var heartbeat = RaftMessage(.heartbeat, to: ReplicaID(2), from: ReplicaID(1), term: 3)
        heartbeat.commit = 6
        machine.take(heartbeat)
        #expect(!machine.mail(to: IsolatedConsensus.home).contains(.replicaRemoved))
        heartbeat.commit = 7
        machine.take(heartbeat)
        #expect(!machine.mail(to: IsolatedConsensus.home).contains(.replicaRemoved))
        machine.wait()
        machine.take(heartbeat)
        #expect(machine.mail(to: IsolatedConsensus.home).last == .replicaRemoved)
    }

    /// If a majority of the replicas were abandoned at once, the range would be lost permanently.
    @Test("a leader that relies on lost entries is ignored, and a node that has them is elected")
    func lostByMost() throws {
        let machine = try IsolatedConsensus(try Self.diskWithEntries())
        machine.open(1, term: 1)
        var heartbeat = RaftMessage(.heartbeat, to: ReplicaID(2), from: ReplicaID(1), term: 3)
        heartbeat.commit = 7
        machine.take(heartbeat)
        let append = RaftMessage(
            .append, to: ReplicaID(2), from: ReplicaID(1), term: 3, index: 7, logTerm: 3)
        #expect(machine.respond(to: append) == nil)
        machine.wait(ticks: 40)
        // The first message that the replica sends may be a request of its own.
        for _ in 0..<2 { #expect(machine.votes(for: 3, term: 4, index: 6) == nil) }
        #expect(machine.votes(for: 1, term: 4, index: 7) == true)
        #expect(machine.respond(toHeartbeatOf: 1, term: 4)?.kind == .heartbeatResponse)
    }

    @Test("a home worker that reopens its replica is sent the leadership state again")
    func toldAgain() throws {
        let machine = try IsolatedConsensus(SimulatedDisk(seed: 1))
        machine.open(1, term: 1)
        _ = machine.respond(toHeartbeatOf: 1, term: 2)
        let before = machine.mail(to: IsolatedConsensus.home).count { $0 == .leadership }
        machine.open(1, term: 1)
        #expect(machine.mail(to: IsolatedConsensus.home).count { $0 == .leadership } == before + 1)
    }

    @Test("an uninitialized replica votes only after all replicas on disk have been opened")
    func newcomerBesideSlowHome() throws {
        let slow = RangeID(store: .inbox, number: 2)
        let machine = try IsolatedConsensus(SimulatedDisk(seed: 1), awaited: [slow])
        for _ in 0..<2 {
            #expect(machine.votes(for: 1, term: 5, index: 60) == nil)
            machine.wait()
        }
        machine.open(1, term: 1, on: [2], of: slow)
        #expect(machine.votes(for: 1, term: 5, index: 60) == nil)
        machine.wait()
        #expect(machine.votes(for: 1, term: 5, index: 60) == true)
    }

    @Test("the commit index is persisted with the next entries")
    func committedIsKept() throws {
        let machine = try IsolatedConsensus(SimulatedDisk(seed: 1))
        machine.open(1, term: 1)
        func append(_ index: UInt64, commit: UInt64) {
            var message = RaftMessage(
                .append, to: ReplicaID(2), from: ReplicaID(1), term: 2, index: index - 1,
                logTerm: index == 2 ? 1 : 2,
                entries: [RaftEntry(term: 2, index: index, kind: .command, payload: [7])])
            message.commit = commit
            machine.take(message)
        }
        append(2, commit: 1)
        var heartbeat = RaftMessage(.heartbeat, to: ReplicaID(2), from: ReplicaID(1), term: 2)
        heartbeat.commit = 2
        machine.take(heartbeat)
        append(3, commit: 2)
        #expect(machine.stored?.vote.commit == 2)
    }

    @Test("a replica responds to a leader that joined after the replica's last applied entry")
    func unknownLeader() throws {
        let machine = try IsolatedConsensus(SimulatedDisk(seed: 1))
        machine.open(1, term: 1)
        #expect(!machine.writes(to: NodeID(5)))
        var heartbeat = RaftMessage(.heartbeat, to: ReplicaID(2), from: ReplicaID(5), term: 9)
        heartbeat.commit = 1
        machine.take(heartbeat)
        #expect(machine.writes(to: NodeID(5)))
    }

    @Test("a restarted learner contacts its peers until it hears from a leader")
    func learnerSeeksLeader() throws {
        let machine = try IsolatedConsensus(SimulatedDisk(seed: 1))
        let other = WorkerAddress(node: NodeID(3), worker: .consensus)
        machine.open(1, term: 1, on: [1, 3, 4], learners: [2])
        machine.wait()
        let asked = machine.mail(to: other).count { $0 == .raft }
        #expect(asked > 1)
        machine.take(RaftMessage(.heartbeat, to: ReplicaID(4), from: ReplicaID(1), term: 2))
        machine.wait()
        #expect(machine.mail(to: other).count { $0 == .raft } == asked)
    }

    @Test("an uninitialized replica that has voted does not confirm the deposed leader")
    func deposedLeader() throws {
        let machine = try IsolatedConsensus(SimulatedDisk(seed: 1))
        _ = machine.votes(for: 1, term: 5, index: 60)
        machine.wait()
        #expect(machine.votes(for: 1, term: 5, index: 60) == true)
        #expect(machine.respond(toHeartbeatOf: 3, term: 4)?.kind == .appendResponse)
        #expect(machine.respond(toHeartbeatOf: 3, term: 4)?.term == 5)
        #expect(machine.respond(toHeartbeatOf: 1, term: 5)?.kind == .heartbeatResponse)
    }

    /// A split among those entries creates a local replica of the upper half, which other nodes may
    /// depend on.
    @Test("committed entries are applied before a replica is abandoned")
    func appliesWhatItKnows() throws {
        let disk = try Self.diskWithEntries()
        let machine = try IsolatedConsensus(disk)
        machine.open(1, term: 1)
        // The other replicas have entries of this term up to index 5.
        var history = TermHistory(from: LogPosition(index: 1, term: 1))
        history.note(LogPosition(index: 2, term: 2))
        history.note(LogPosition(index: 6, term: 3))
        var writer = ByteWriter()
        ReplicaName(
            range: IsolatedConsensus.range, replica: ReplicaID(2), lastIndex: 6, history: history
        ).encode(into: &writer)
        let other = WorkerAddress(node: NodeID(1), worker: .consensus)
        machine.receive(.replicaGone, writer.array, from: other)
        let mail = machine.mail(to: IsolatedConsensus.home)
        let known = [MessageKind](repeating: .entryCommitted, count: 4) + [.replicaRemoved]
        #expect(mail.filter(known.contains) == known)
    }

    /// Other replicas may need to learn that the configuration change which removed it is
    /// committed.
    @Test("a removed replica reports its last position, even after a restart")
    func endAfterRestart() throws {
        let disk = try Self.diskWithEntries()
        let end = LogPosition(index: 4, term: 2)
        let removal = LogBatch()
        removal.remove(IsolatedConsensus.range, replica: 2, applied: end)
        let (log, _) = try EntryLog.open(disk, as: IsolatedConsensus.identity)
        try log.append([removal])
        try log.sync()
        let machine = try IsolatedConsensus(disk)
        _ = machine.votes(for: 3, term: 4, index: 6)
        let gone = ReplicaName(
            range: IsolatedConsensus.range, replica: ReplicaID(2), lastIndex: end.index,
            history: TermHistory(from: end))
        let other = WorkerAddress(node: NodeID(3), worker: .consensus)
        #expect(machine.departures(toldTo: other) == [gone])
    }

    /// The replica's configuration has a single member, which is another replica.
    @Test("a replica that has seen its own removal asks whether it is still a member")
    func asksAfterItsRemoval() throws {
        let machine = try IsolatedConsensus(SimulatedDisk(seed: 1))
        machine.open(1, term: 1, on: [1, 2])
        let change = ConfigurationChange([ReplicaChange(.remove, ReplicaID(2))])
        var message = RaftMessage(
            .append, to: ReplicaID(2), from: ReplicaID(1), term: 2, index: 1, logTerm: 1,
            entries: [
                RaftEntry(term: 2, index: 2, kind: .configurationChange, payload: change.payload)
            ])
        message.commit = 2
        machine.take(message)
        let other = WorkerAddress(node: NodeID(1), worker: .consensus)
        #expect(!machine.mail(to: other).contains(.replicaQuery))
        // A peer that has not seen the removal requests the replica's vote, and may have the
        // shorter log.
        _ = machine.votes(for: 1, term: 3, index: 1)
        #expect(machine.mail(to: other).contains(.replicaGone))
        for _ in 0..<20 { machine.wait() }
        #expect(machine.mail(to: other).contains(.replicaQuery))
    }

    /// A remaining replica may not have seen the change yet, and may need their votes.
    @Test("replicas that were removed together do not confirm each other's removal")
    func removedTogether() throws {
        let machine = try IsolatedConsensus(SimulatedDisk(seed: 1))
        machine.open(1, term: 1)
        let change = ConfigurationChange([
            ReplicaChange(.remove, ReplicaID(2)), ReplicaChange(.remove, ReplicaID(3)),
        ])
        var message = RaftMessage(
            .append, to: ReplicaID(2), from: ReplicaID(1), term: 2, index: 1, logTerm: 1,
            entries: [
                RaftEntry(term: 2, index: 2, kind: .configurationChange, payload: change.payload),
                RaftEntry(term: 2, index: 3, kind: .configurationChange),
            ])
        message.commit = 3
        machine.take(message)
        var writer = ByteWriter()
        ReplicaName(range: IsolatedConsensus.range, replica: ReplicaID(3)).encode(into: &writer)
        let other = WorkerAddress(node: NodeID(3), worker: .consensus)
        machine.receive(.replicaQuery, writer.array, from: other)
        #expect(!machine.mail(to: other).contains(.replicaGone))
        // Confirm that this replica has been removed too. Otherwise the test would prove nothing.
        _ = machine.votes(for: 3, term: 3, index: 1)
        #expect(machine.mail(to: other).contains(.replicaGone))
    }

    /// A candidate that has lost the end of its log gets no vote from such a learner.
    @Test("a demoted voter tells a candidate that the demotion is committed")
    func demoted() throws {
        let machine = try IsolatedConsensus(SimulatedDisk(seed: 1))
        machine.open(1, term: 1)
        let candidate = WorkerAddress(node: NodeID(1), worker: .consensus)
        let change = ConfigurationChange([
            ReplicaChange(.addLearner, ReplicaID(2)), ReplicaChange(.addLearner, ReplicaID(3)),
        ])
        var message = RaftMessage(
            .append, to: ReplicaID(2), from: ReplicaID(1), term: 2, index: 1, logTerm: 1,
            entries: [
                RaftEntry(term: 2, index: 2, kind: .configurationChange, payload: change.payload),
                RaftEntry(term: 2, index: 3, kind: .configurationChange),
                RaftEntry(term: 2, index: 4, kind: .command),
            ])
        message.commit = 3
        machine.take(message)
        #expect(machine.votes(for: 1, term: 3, index: 3) != true)
        let notices = machine.departures(toldTo: candidate)
        #expect(notices.map(\.replica) == [ReplicaID.none] && notices.map(\.lastIndex) == [3])
    }

    /// Otherwise it would forever need the votes of the removed replicas.
    @Test("a replica learns from a removed peer that the configuration change is committed")
    func learnsFromWhoeverLeft() throws {
        let disk = try Self.diskWithEntries()
        let machine = try IsolatedConsensus(disk)
        machine.open(1, term: 1)
        var history = TermHistory(from: LogPosition(index: 1, term: 1))
        history.note(LogPosition(index: 2, term: 2))
        var writer = ByteWriter()
        ReplicaName(
            range: IsolatedConsensus.range, replica: ReplicaID(3), lastIndex: 4, history: history
        ).encode(into: &writer)
        machine.receive(
            .replicaGone, writer.array, from: WorkerAddress(node: NodeID(3), worker: .consensus))
        let mail = machine.mail(to: IsolatedConsensus.home)
        // Entries 5 and 6 are not applied, because the other replica has not seen them committed.
        #expect(mail.filter { $0 == .entryCommitted }.count == 3)
        #expect(!mail.contains(.replicaRemoved))
    }

    @Test("log corruption is unrecoverable only if no other node has the range")
    func finalDamage() throws {
        let disk = try Self.diskWithEntries()
        var recovery = try EntryLog.inspect(disk, as: IsolatedConsensus.identity)
        func isFinal(_ nodes: [[UInt64]]) -> Bool {
            let states = nodes.map { nodes in
                var descriptor = RangeMap.initialRanges(
                    store: .inbox, count: 1, node: NodeID(nodes[0]), workers: 1)[0]
                descriptor.voters = nodes.map { NodeID($0) }
                return AppliedState(descriptor)
            }
            return recovery.isFinal(for: states, on: NodeID(2))
        }
        #expect(!isFinal([[2]]))
        let segment = try #require(disk.segments().first)
        disk.flipBit(8 * (try disk.read(segment).count - 1), of: segment)
        recovery = try EntryLog.inspect(disk, as: IsolatedConsensus.identity)
        #expect(!recovery.damage.isEmpty)
        #expect(isFinal([[2]]) && isFinal([[1, 2, 3], [2]]))
        #expect(!isFinal([[1, 2, 3]]))
        // First case: the replica has seen its own removal. Second case: all replicas have already
        // been abandoned.
        #expect(!isFinal([[1]]) && !isFinal([]))
    }
}

@Suite("Ticks skip quiescent groups")
struct QuiescentTickTests {
    private static let leader = WorkerAddress(node: NodeID(1), worker: .consensus)

    /// A follower whose group quiesces shortly before the periodic check of all groups.
    private func quiescentFollower() throws -> IsolatedConsensus {
        let follower = try IsolatedConsensus(SimulatedDisk(seed: 1))
        follower.open(5, term: 1)
        follower.wait(ticks: 17)
        var heartbeat = RaftMessage(
            .heartbeat, to: ReplicaID(2), from: ReplicaID(1), term: 1, index: 5, logTerm: 1)
        heartbeat.commit = 5
        #expect(follower.respond(to: heartbeat) == nil)
        return follower
    }

    @Test("a quiescent follower campaigns within two election timeouts of its leader's silence")
    func silentLeader() throws {
        let follower = try quiescentFollower()
        follower.wait(ticks: 2 * ConsensusOptions().electionTicks)
        follower.moveTail()
        #expect(follower.mail(to: Self.leader).contains(.raft))
    }

    /// In a node's heartbeat, byte 7 ends its epoch, and byte 15 its number of removed replicas.
    @Test(
        "a quiescent follower campaigns if its leader's node has restarted or removed a replica",
        arguments: [7, 15])
    func vanishedLeader(changedByte: Int) throws {
        let follower = try quiescentFollower()
        var heartbeat = [UInt8](repeating: 0, count: 25)
        for hasChanged in [false, true] {
            heartbeat[changedByte] = hasChanged ? 1 : 0
            for _ in 0..<3 * ConsensusOptions().electionTicks {
                for node in [NodeID(1), NodeID(3)] {
                    follower.receive(
                        .nodeAlive, heartbeat, from: WorkerAddress(node: node, worker: .consensus))
                }
                follower.wait(ticks: 1)
            }
            #expect(follower.mail(to: Self.leader).contains(.raft) == hasChanged)
        }
    }

    @Test("a quiescent follower still checks its membership while all nodes are alive")
    func membership() throws {
        let follower = try quiescentFollower()
        for _ in 0..<140 {
            for node in [NodeID(1), NodeID(3)] {
                follower.receive(
                    .nodeAlive, Array(repeating: 0, count: 25),
                    from: WorkerAddress(node: node, worker: .consensus))
            }
            follower.wait(ticks: 10)
        }
        // A relayed frame pads a heartbeat.
        let routine: [MessageKind] = [.nodeAlive, .nodeHealth, .relayed]
        #expect(follower.mail(to: Self.leader).filter { !routine.contains($0) } == [.replicaQuery])
    }
}
