import Base
import KV
import RangeSimulation
import Testing

/// The consensus machines of one inbox range, which the first node leads. Writes and messages take
/// no time.
private final class InstantGroup {
    final class Member {
        let identity: LogIdentity
        let disk = SimulatedDisk(seed: 1)
        let sendBuffer = SendBuffer()
        let log: SynchronousLog
        let machine: ConsensusMachine

        init(_ node: NodeID) throws {
            identity = LogIdentity(cluster: ClusterID(high: 1, low: 2), node: node)
            log = try SynchronousLog(disk, as: identity)
            machine = ConsensusMachine(
                address: WorkerAddress(node: node, worker: .consensus), sendBuffer: sendBuffer,
                logPort: log, recovery: log.recovery)
        }

        func receive(_ kind: MessageKind, _ encode: (inout ByteWriter) -> Void) {
            var writer = ByteWriter()
            encode(&writer)
            let home = WorkerAddress(node: identity.node, worker: WorkerIndex(0))
            writer.withSpan { machine.receive(kind, $0, from: home) }
        }

        /// The indexes of the entries on disk.
        func written() throws -> Range<UInt64> {
            let range = try #require(try EntryLog.inspect(disk, as: identity).ranges.first)
            return range.firstIndex..<range.firstIndex + UInt64(range.entries.count)
        }
    }

    static let range = RangeID(store: .inbox, number: 1)
    let members: [Member]
    private(set) var checkpointRequests = 0

    var leader: Member { members[0] }
    /// The index of the leader's last committed entry. Its first proposal gets index 3.
    var committed: UInt64 { leader.machine.metrics.entries + 1 }

    init(nodes: UInt64) throws {
        members = try (1...nodes).map { try Member(NodeID($0)) }
        let start = OpenedReplica(
            covered: CoveredEntries(range: Self.range, index: 1, term: 1),
            members: GroupMembers(voters: members.map(\.identity.node)),
            history: TermHistory(from: LogPosition(index: 1, term: 1)))
        for member in members { member.receive(.replicaOpened) { start.encode(into: &$0) } }
        for _ in 0..<3 { settle() }
    }

    func propose(isTransient: Bool = false, size: Int = 0) {
        leader.receive(.markedProposal) { writer in
            MarkedProposal(range: Self.range, isTransient: isTransient).encode(into: &writer)
            // The head of an entry, and one item of commands.
            writer.append([1, 0, 0, 0, 0, 0, 0, 0, 0])
            writer.append(bigEndian: UInt32(11 + size))
            writer.append([UInt8](repeating: 1, count: 11 + size))
        }
        settle()
    }

    func settle() {
        for sender in members + members + members {
            sender.log.endTurn(of: sender.machine)
            for block in sender.sendBuffer.blocks {
                let receiver = members.first { $0.machine.address == block.address }
                _ = SendBuffer.forEachFrame(in: block.bytes.bytes) { kind, body in
                    if kind == .checkpointRequest { checkpointRequests += 1 }
                    receiver?.machine.receive(kind, body, from: sender.machine.address)
                }
                block.empty()
            }
        }
    }
}

@Suite("What a commit writes")
struct CommitPathTests {
    @Test("a single node writes transient entries only before a durable one")
    func transient() throws {
        let group = try InstantGroup(nodes: 1)
        for _ in 0..<3 { group.propose(isTransient: true) }
        #expect(try group.leader.written() == 2..<3 && group.committed == 5)
        group.propose()
        #expect(try group.leader.written() == 2..<7)
    }

    @Test("transient entries that a checkpoint covers are never written")
    func covered() throws {
        let group = try InstantGroup(nodes: 1)
        for _ in 0..<3 { group.propose(isTransient: true) }
        group.leader.receive(.entriesCovered) {
            CoveredEntries(range: InstantGroup.range, index: 4, term: 2).encode(into: &$0)
        }
        group.propose()
        #expect(try group.leader.written() == 5..<7)
    }

    @Test("transient entries that slowly fill their memory cause one checkpoint")
    func bounded() throws {
        let group = try InstantGroup(nodes: 1)
        group.propose(isTransient: true, size: 16 << 20)
        for _ in 0..<200 { group.leader.machine.tick(wallTime: .zero) }
        for _ in 0..<3 { group.propose(isTransient: true) }
        #expect(group.checkpointRequests == 1)
    }

    @Test("a replicated range writes its transient entries")
    func replicated() throws {
        let group = try InstantGroup(nodes: 3)
        group.propose(isTransient: true)
        for member in group.members { #expect(try member.written() == 2..<4) }
    }

    @Test("a busy range skips its spare follower, and asks it when the other one hangs")
    func spare() throws {
        let group = try InstantGroup(nodes: 3)
        for _ in 0..<60 { group.propose() }
        let ends = try group.members.map { try $0.written().upperBound - 1 }
        #expect(ends[..<2] == [62, 62] && (46..<62).contains(ends[2]))
        #expect(group.committed == 62 && group.leader.machine.nextDeadline == .distantFuture)
        group.members[1].log.isHanging = true
        group.propose()
        let deadline = group.leader.machine.nextDeadline
        #expect(group.committed == 62 && deadline <= Instant.zero + .milliseconds(5))
        group.leader.machine.endTurn(now: deadline)
        group.settle()
        for _ in 0..<40 { group.propose() }
        #expect(group.committed == 103)
    }

    @Test("a buffer is taken once, and a full exchange refuses further ones")
    func exchange() {
        let buffers = BufferExchange(bytesMin: 2)
        #expect(buffers.deposit([1]) == nil)
        let tickets = (0...BufferExchange.slotCount).compactMap { _ in buffers.deposit([1, 2]) }
        #expect(tickets.count == BufferExchange.slotCount)
        #expect(tickets.allSatisfy { buffers.take($0) == [1, 2] && buffers.take($0) == nil })
        #expect(buffers.isEmpty && buffers.take(.max) == nil)
    }
}
