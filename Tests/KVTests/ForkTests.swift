import Base
import KV
import Raft
import RangeSimulation
import Testing

/// The replica has committed the entries 2 to 6 in term 2. The other voters have lost those from 4
/// on, and have elected a leader.
@Suite("A forked history")
struct ForkTests {
    private final class IgnoredSnapshots: SnapshotPort {
        func read(_ range: RangeID, number: UInt64, at offset: UInt64) {}
        func close(_ number: UInt64) {}
        func take(_ part: SnapshotPart, of range: RangeID, number: UInt64, mayGrow: Bool) {}
        func drop(_ range: RangeID) {}
    }

    /// How the replica hears of the leader's log.
    enum Evidence: CaseIterable {
        case entry, previousEntry, quiescence, longSnapshot, shortSnapshot, removal
    }

    private static let range = IsolatedConsensus.range
    private static let leader = WorkerAddress(node: NodeID(1), worker: .consensus)

    private static func replica(_ options: ConsensusOptions = .init()) throws -> IsolatedConsensus {
        let replica = try IsolatedConsensus(
            SimulatedDisk(seed: 1), snapshots: IgnoredSnapshots(), options: options)
        replica.open(1, term: 1)
        var append = message(.append, term: 2, after: (1, 1), entries: Array(2...6))
        append.commit = 6
        replica.take(append)
        return replica
    }

    private static func message(
        _ kind: RaftMessageKind, term: UInt64, after previous: (index: UInt64, term: UInt64),
        entries: [UInt64] = []
    ) -> RaftMessage {
        RaftMessage(
            kind, to: ReplicaID(2), from: ReplicaID(1), term: term, index: previous.index,
            logTerm: previous.term,
            entries: entries.map { RaftEntry(term: term, index: $0, kind: .command, payload: [7]) })
    }

    /// Shows a leader's log in which the entries from 4 on have `term`.
    private static func show(_ evidence: Evidence, term: UInt64, to replica: IsolatedConsensus) {
        var history = TermHistory(from: LogPosition(index: 2, term: 2))
        history.note(LogPosition(index: 4, term: term))
        var writer = ByteWriter()
        switch evidence {
        case .entry: replica.take(message(.append, term: term, after: (3, 2), entries: [4]))
        case .previousEntry: replica.take(message(.append, term: term, after: (5, term)))
        case .quiescence: replica.take(message(.heartbeat, term: term, after: (5, term)))
        case .longSnapshot, .shortSnapshot:
            let end = LogPosition(index: evidence == .longSnapshot ? 90 : 5, term: term)
            let part = SnapshotPart(position: end, offset: 0, sum: 0, isLast: true, bytes: [1])
            SnapshotPartMessage(range: range, replica: ReplicaID(2), number: 9, part: part)
                .encode(into: &writer)
            replica.receive(.snapshotPart, writer.array, from: leader)
            replica.machine.completeTake(range, number: 9, end: 1, .complete(history))
        case .removal:
            ReplicaName(range: range, replica: ReplicaID(2), lastIndex: 90, history: history)
                .encode(into: &writer)
            replica.receive(.replicaGone, writer.array, from: leader)
        }
    }

    private static func isGivenUp(_ replica: IsolatedConsensus) -> Bool {
        replica.mail(to: IsolatedConsensus.home).contains {
            $0 == .replicaRemoved || $0 == .snapshotReady
        }
    }

    @Test("the replica keeps its entries, and stops taking part", arguments: Evidence.allCases)
    func kept(evidence: Evidence) throws {
        let replica = try Self.replica()
        Self.show(evidence, term: 3, to: replica)
        guard case .forked(Self.range, 4...6, NodeID(1))? = replica.machine.health.copies.conflict
        else {
            Issue.record("no fork was found")
            return
        }
        #expect(!Self.isGivenUp(replica))
        #expect(replica.respond(toHeartbeatOf: 1, term: 3) == nil)
        #expect(replica.stored?.entries.map(\.term) == [2, 2, 2, 2, 2])
    }

    @Test("a leader with the same entries is no fork", arguments: Evidence.allCases)
    func same(evidence: Evidence) throws {
        let replica = try Self.replica()
        Self.show(evidence, term: 2, to: replica)
        #expect(replica.machine.health.copies.conflict == nil)
    }

    @Test("an entry that is not committed is overwritten")
    func uncommitted() throws {
        let replica = try Self.replica()
        replica.take(Self.message(.append, term: 2, after: (6, 2), entries: [7]))
        replica.take(Self.message(.append, term: 3, after: (6, 2), entries: [7]))
        #expect(replica.machine.health.copies.conflict == nil)
        #expect(replica.stored?.entries.last?.term == 3)
    }

    @Test(
        "the replica is replaced if fsync is off, or after a recovery",
        arguments: [Evidence.entry, .previousEntry, .longSnapshot, .removal], [false, true])
    func accepted(evidence: Evidence, isRecovery: Bool) throws {
        var options = ConsensusOptions()
        if !isRecovery { options.relaxedStores = [.inbox] }
        let replica = try Self.replica(options)
        Self.show(evidence, term: isRecovery ? RecoveryLimits.termLeap + 2 : 3, to: replica)
        #expect(replica.machine.health.copies.conflict == nil && Self.isGivenUp(replica))
    }

    @Test("a front node reports a fork, although it syncs nothing")
    func front() throws {
        var options = ConsensusOptions()
        (options.relaxedStores, options.isFront) = ([.inbox], true)
        let replica = try Self.replica(options)
        Self.show(.entry, term: 3, to: replica)
        #expect(replica.machine.health.copies.conflict != nil)
    }

    @Test("a leader shows the end of its log to a follower that is ahead of it, and not in a loop")
    func revealed() throws {
        let leader = try IsolatedConsensus(SimulatedDisk(seed: 1))
        leader.open(1, term: 1, on: [2], learners: [1, 3])
        func response(term: UInt64) -> RaftMessage? {
            leader.respond(
                to: RaftMessage(
                    .appendResponse, to: ReplicaID(1), from: ReplicaID(3), term: term, index: 50))
        }
        let term = try #require(leader.stored?.vote.term)
        let end = try #require(response(term: term))
        #expect(end.kind == .append && end.index == 2 && end.logTerm == term)
        #expect(response(term: term) == nil)
    }
}
