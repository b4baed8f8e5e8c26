import Base
import KV
import RangeSimulation
import Testing

/// A leader's obligations to lease holders, which serve queries without it, and to nodes that it
/// has not yet heard from.
@Suite("Leases and node liveness")
struct LeaseTests {
    private static let longest = RangeLimits.leaseTime + RangeLimits.leaseMargin

    private func propose(_ number: UInt64, to stage: LeaderFixture) {
        let key = Array("a".utf8)
        var command = ByteWriter()
        JournalMachine.append(key, number, into: &command)
        stage.hear(.proposal, from: LeaderFixture.address(3)) { writer in
            CommandEnvelope(
                range: stage.range.id, boundaryVersion: stage.range.boundaryVersion,
                lane: LaneID(
                    node: NodeID(3), epoch: LivenessEpoch(1), worker: WorkerIndex(0)),
                number: number, time: .zero, count: 1
            ).encode(into: &writer)
            writer.append(lengthPrefixed32: key.span.bytes)
            writer.append(lengthPrefixed32: command.array.span.bytes)
        }
    }

    /// Request number 0 requests no lease. It only reports the holder's applied index.
    private func requestLease(
        _ number: UInt64, of node: UInt64 = 2, epoch: UInt64 = 1, applied: UInt64? = nil,
        from stage: LeaderFixture
    ) {
        let holder = LeaderFixture.address(node)
        stage.hear(.leaseRequest, from: holder) {
            LeaseRequest(
                range: stage.range.id, boundaryVersion: stage.range.boundaryVersion,
                holder: holder, epoch: LivenessEpoch(epoch), number: number,
                appliedIndex: applied ?? stage.index
            ).encode(into: &$0)
        }
    }

    @Test("a new leader responds to no command until all of the old leader's leases have expired")
    func oldLeases() {
        let stage = LeaderFixture(.dist)
        propose(1, to: stage)
        stage.pass(RangeLimits.leaseTime)
        #expect(stage.take(.proposalResponse, to: 3).isEmpty)
        stage.pass(RangeLimits.leaseMargin)
        #expect(stage.take(.proposalResponse, to: 3).count == 1)
    }

    @Test("a command's response waits until each lease holder has applied it or lost its lease")
    func otherLease() {
        let stage = LeaderFixture(.dist)
        stage.pass(Self.longest)
        requestLease(1, from: stage)
        #expect(stage.take(.leaseGrant, to: 2).count == 1)
        propose(1, to: stage)
        #expect(stage.take(.proposalResponse, to: 3).isEmpty)
        requestLease(0, from: stage)
        #expect(stage.take(.proposalResponse, to: 3).count == 1)
        propose(2, to: stage)
        #expect(stage.take(.proposalResponse, to: 3).isEmpty)
        stage.pass(Self.longest)
        #expect(stage.take(.proposalResponse, to: 3).count == 1)
    }

    @Test("a lease grant's commit index covers all commands acknowledged without the holder")
    func answeredBefore() throws {
        let stage = LeaderFixture(.dist)
        stage.pass(Self.longest)
        stage.delaysReadPermits = true
        requestLease(1, from: stage)
        propose(1, to: stage)
        #expect(stage.take(.proposalResponse, to: 3).count == 1)
        stage.delaysReadPermits = false
        let frame = try #require(stage.take(.leaseGrant, to: 2).first)
        var reader = ByteReader(frame.span.bytes)
        let grant = try LeaseGrant(frame.span.bytes, reader: &reader)
        #expect(grant.commitIndex == stage.index)
    }

    @Test("a response waits for lease holders to apply its own entry, not later entries")
    func entriesBehind() {
        let stage = LeaderFixture(.dist)
        stage.pass(Self.longest)
        requestLease(1, from: stage)
        propose(1, to: stage)
        let first = stage.index
        propose(2, to: stage)
        requestLease(0, applied: first, from: stage)
        #expect(stage.take(.proposalResponse, to: 3).count == 1)
    }

    @Test("retrying a command does not extend the wait for a lagging lease holder")
    func repeatedCommand() {
        let stage = LeaderFixture(.dist)
        stage.pass(Self.longest)
        let applied = stage.index
        requestLease(1, applied: applied, from: stage)
        propose(1, to: stage)
        for number in 2...9 as ClosedRange<UInt64> {
            stage.pass(RangeLimits.leaseRenewAfter)
            requestLease(number, applied: applied, from: stage)
            propose(1, to: stage)
        }
        #expect(!stage.take(.proposalResponse, to: 3).isEmpty)
    }

    @Test("a lagging node delays only one command, and gets a lease after it has caught up")
    func delaysOnce() {
        let stage = LeaderFixture(.dist)
        stage.pass(Self.longest)
        let applied = stage.index
        requestLease(1, applied: applied, from: stage)
        propose(1, to: stage)
        #expect(stage.take(.proposalResponse, to: 3).isEmpty)
        for number in 2...9 as ClosedRange<UInt64> {
            stage.pass(RangeLimits.leaseRenewAfter)
            requestLease(number, applied: applied, from: stage)
        }
        #expect(stage.take(.proposalResponse, to: 3).count == 1)
        propose(2, to: stage)
        #expect(stage.take(.proposalResponse, to: 3).count == 1)
        _ = stage.take(.leaseGrant, to: 2)
        requestLease(10, from: stage)
        #expect(stage.take(.leaseGrant, to: 2).count == 1)
    }

    @Test("a leader that waits for one node sets no deadline for another node's expired lease")
    func leaseOfTheDead() {
        let stage = LeaderFixture(.dist)
        stage.pass(Self.longest)
        let applied = stage.index
        requestLease(1, of: 2, from: stage)
        requestLease(1, of: 3, from: stage)
        propose(1, to: stage)
        stage.pass(RangeLimits.leaseRenewAfter * 2)
        requestLease(2, of: 3, applied: applied, from: stage)
        stage.pass(RangeLimits.leaseRenewAfter * 2)
        #expect(stage.take(.proposalResponse, to: 3).isEmpty)
        #expect(stage.nextDeadline > stage.now)
    }

    /// The numbers of the lease requests that the host has sent to the leader, node 2.
    private func requests(of stage: LeaderFixture) throws -> [UInt64] {
        var numbers: [UInt64] = []
        for frame in stage.take(.leaseRequest, to: 2) {
            var reader = ByteReader(frame.span.bytes)
            numbers.append(try LeaseRequest(frame.span.bytes, reader: &reader).number)
        }
        return numbers
    }

    private func grant(
        _ request: UInt64?, behind index: UInt64, at time: WallTime = .zero, to stage: LeaderFixture
    ) throws {
        let number = try #require(request)
        stage.hear(.leaseGrant, from: LeaderFixture.address(2)) {
            LeaseGrant(
                range: stage.range.id, number: number, term: 3, milliseconds: 1_000,
                commitIndex: index, time: time
            ).encode(into: &$0)
        }
    }

    @Test("the follower of an idle range takes over at the time of its last grant")
    func timeOfIdleRange() throws {
        let stage = LeaderFixture(.dist, leader: 2)
        let time = WallTime(milliseconds: 60_000)
        stage.pass(RangeLimits.leaseRenewAfter)
        try grant(requests(of: stage).last, behind: stage.index, at: time, to: stage)
        stage.lead()
        requestLease(1, from: stage)
        let frame = try #require(stage.take(.leaseGrant, to: 2).first)
        var reader = ByteReader(frame.span.bytes)
        let own = try LeaseGrant(frame.span.bytes, reader: &reader)
        #expect(own.time == time)
    }

    @Test("a lease is acquired even if its grant arrives after the next request was sent")
    func slowGrant() throws {
        let stage = LeaderFixture(.dist)
        stage.follow(2)
        for _ in 0..<4 { stage.pass(RangeLimits.leaseRenewAfter) }
        #expect(try ask(stage) == .busy)
        try grant(requests(of: stage).dropLast().last, behind: stage.index, to: stage)
        #expect(try ask(stage) == .answered)
    }

    @Test("a node registry that was only loaded is sent to the workers by its first lease")
    func loadedNodeRegistry() throws {
        let loop = WorkerAddress(node: NodeID(1), worker: WorkerIndex(1))
        let stage = LeaderFixture(.system, machine: NodeRegistryMachine(loops: [loop]), leader: 2)
        stage.pass(RangeLimits.leaseRenewAfter)
        try grant(requests(of: stage).last, behind: stage.index, to: stage)
        #expect(stage.take(.nodeRegistry, to: 1).count == 1)
    }

    @Test("a lease renewal takes effect once the replica has applied the grant's commit index")
    func renewal() throws {
        let stage = LeaderFixture(.dist)
        stage.follow(2)
        stage.pass(Self.longest)
        try grant(requests(of: stage).last, behind: stage.index, to: stage)
        #expect(try ask(stage) == .answered)
        stage.pass(RangeLimits.leaseRenewAfter)
        try grant(requests(of: stage).last, behind: stage.index + 1, to: stage)
        // The first lease is still valid.
        #expect(try ask(stage) == .answered)
        for _ in 0..<4 {
            stage.pass(RangeLimits.leaseRenewAfter)
            try grant(requests(of: stage).last, behind: stage.index + 1, to: stage)
        }
        #expect(try ask(stage) == .busy)
        stage.applyNext()
        #expect(try ask(stage) == .answered)
    }

    /// That state may refer to workers that no longer exist.
    @Test("queries are rejected until this node's earlier epochs are fenced in the range")
    func earlierLife() throws {
        let stage = LeaderFixture(.dist)
        stage.pass(Self.longest)
        #expect(try ask(stage) == .answered)
        stage.setEndedEpoch(1)
        #expect(try ask(stage) == .busy)
        // The node writes the fence as soon as it becomes leader.
        stage.lead()
        #expect(try ask(stage) == .answered)
    }

    @Test("a new leader writes the range time for all live nodes, in case its predecessor did not")
    func tellsTime() {
        let stage = newOwnerLeader()
        stage.follow(2)
        let last = stage.index
        stage.lead()
        #expect(stage.index == last + 1)
    }

    @Test("a fenced epoch gets no lease, but the node's next epoch does")
    func endedLife() {
        let address = LeaderFixture.address(1)
        let stage = LeaderFixture(.system, machine: NodeRegistryMachine(loops: [address]))
        let silence = { stage.hear(.nodeSilent, from: address) { $0.append(bigEndian: UInt64(2)) } }
        requestLease(1, epoch: 5, from: stage)
        #expect(stage.take(.leaseGrant, to: 2).count == 1)
        stage.pass(RangeLimits.silenceMax)
        // The cluster loop reports the node as silent, but this worker has just heard from it.
        requestLease(2, epoch: 5, from: stage)
        silence()
        requestLease(3, epoch: 5, from: stage)
        #expect(stage.take(.leaseGrant, to: 2).count == 2)
        stage.pass(RangeLimits.leaseTime)
        silence()
        requestLease(4, epoch: 5, from: stage)
        #expect(stage.take(.leaseGrant, to: 2).isEmpty)
        stage.pass(RangeLimits.silenceMax)
        requestLease(1, epoch: 6, from: stage)
        #expect(stage.take(.leaseGrant, to: 2).count == 1)
    }

    @Test("a leader does not count its own pause as the silence of a node")
    func ownPause() {
        let stage = LeaderFixture(
            .system, machine: NodeRegistryMachine(loops: [LeaderFixture.address(1)]))
        // Before this time, the leader does not propose the node's epoch.
        stage.pass(RangeLimits.silenceMax)
        requestLease(1, from: stage)
        stage.pass(RangeLimits.workerStallMax * 2)
        requestLease(2, from: stage)
        #expect(stage.take(.leaseGrant, to: 2).count == 2)
        for _ in 0..<20 { stage.pass(RangeLimits.leaseRenewAfter) }
        requestLease(3, from: stage)
        #expect(stage.take(.leaseGrant, to: 2).isEmpty)
    }

    /// Returns the new leader of an inbox range, in a cluster where nodes 1 and 2 are alive.
    private func newOwnerLeader() -> LeaderFixture {
        let stage = LeaderFixture(.inbox)
        let output = MachineOutput(sendBuffer: SendBuffer())
        let log = NodeRegistryMachine(loops: [])
        for node in 1...2 as ClosedRange<UInt64> {
            let position = ApplyPosition(
                index: node, time: WallTime(milliseconds: 1), term: 1, isLeader: true)
            log.begin(NodeID(node), LivenessEpoch(1), at: position, output: output)
        }
        stage.hear(.nodeRegistry, from: stage.address) { log.nodeRegistry.encode(into: &$0) }
        return stage
    }

    private func ask(_ stage: LeaderFixture) throws -> QueryStatus {
        stage.pass(RangeLimits.ownerResyncRepeat)
        stage.hear(.query, from: LeaderFixture.address(2)) {
            Query(
                range: stage.range.id, boundaryVersion: stage.range.boundaryVersion,
                epoch: LivenessEpoch(1), request: 1
            ).encode(into: &$0)
            $0.append(1)
        }
        let frame = try #require(stage.take(.queryResponse, to: 2).first)
        let response = frame.span.bytes
        var reader = ByteReader(response)
        return try QueryResponse(response, reader: &reader).status
    }

    private func resyncOwners(of node: UInt64, to stage: LeaderFixture) {
        stage.hear(.ownerResyncDone, from: LeaderFixture.address(node)) {
            OwnerResyncDone(range: stage.range.id, term: 2, workers: 1).encode(into: &$0)
        }
    }

    /// Confirms that the host's node registry is at least as recent as its leadership.
    private func confirmNodeRegistry(to stage: LeaderFixture) {
        stage.hear(.routeLease, from: stage.address) {
            LeaseUpdate(
                range: .system, until: stage.now + RangeLimits.leaseTime, time: .zero
            ).encode(into: &$0)
        }
    }

    @Test("a new leader serves client ID owners only after all live nodes complete owner resync")
    func ownerResync() throws {
        let stage = newOwnerLeader()
        confirmNodeRegistry(to: stage)
        resyncOwners(of: 1, to: stage)
        #expect(try ask(stage) == .busy)
        resyncOwners(of: 2, to: stage)
        #expect(try ask(stage) == .answered)
    }

    @Test("an owner resync request without a response is retried with increasing backoff")
    func ownerResyncPauses() {
        let stage = newOwnerLeader()
        var asked: [Int] = []
        for round in 1...15 {
            stage.pass(RangeLimits.ownerResyncRepeat)
            if !stage.take(.ownerResyncRequest, to: 2).isEmpty { asked.append(round) }
        }
        #expect(asked == [1, 3, 7, 15])
    }

    @Test("a new leader reports an unresponsive live node so that another replica can lead")
    func unanswered() {
        let stage = newOwnerLeader()
        stage.pass(RangeLimits.workerStallMax)
        resyncOwners(of: 1, to: stage)
        stage.pass(RangeLimits.workerStallMax)
        #expect(stage.take(.nodeSilent, to: 1).isEmpty)
        stage.pass(RangeLimits.ownerResyncMax)
        #expect(stage.take(.nodeSilent, to: 1) == [[0, 0, 0, 0, 0, 0, 0, 2]])
    }

    @Test("a new leader confirms its node registry before serving, as a node may have started")
    func unknownLives() throws {
        let stage = newOwnerLeader()
        resyncOwners(of: 1, to: stage)
        resyncOwners(of: 2, to: stage)
        #expect(try ask(stage) == .busy)
        confirmNodeRegistry(to: stage)
        #expect(try ask(stage) == .answered)
    }
}
