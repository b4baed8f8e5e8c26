import Base
import KV
import RangeSimulation
import Testing

@Suite("Cache leases of workers without a replica")
struct CacheLeaseTests {
    private static let longest = RangeLimits.leaseTime + RangeLimits.leaseMargin
    private static let holder = LeaderFixture.address(4)

    /// The leader of a dist range in a cluster of four nodes, of which `copies` keep the routes.
    private func leader(copies: Int = 3) -> LeaderFixture {
        let stage = LeaderFixture(.dist)
        let output = MachineOutput(sendBuffer: SendBuffer())
        let log = NodeRegistryMachine(loops: [])
        let position = ApplyPosition(index: 1, time: .zero, term: 1, isLeader: true)
        let nodes = (UInt64(1)...4).map {
            (NodeID($0), ListenAddress.ip(.v4Loopback, port: UInt16($0)))
        }
        NodeRegistryCommand.found(nodes, votersMax: 3, copiesMax: copies).encoded.withRawSpan {
            log.apply($0, at: position, output: output)
        }
        for (node, _) in nodes { log.begin(node, LivenessEpoch(1), at: position, output: output) }
        stage.hear(.nodeRegistry, from: stage.address) { log.nodeRegistry.encode(into: &$0) }
        stage.pass(Self.longest)
        // The first request only commits the marker.
        #expect(requestLease(from: stage) == nil)
        return stage
    }

    private static func request(
        _ range: RangeDescriptor, number: UInt64, index: UInt64 = 0
    ) -> LeaseRequest {
        LeaseRequest(
            range: range.id, boundaryVersion: range.boundaryVersion, holder: holder,
            epoch: LivenessEpoch(1), number: number, appliedIndex: index)
    }

    private func requestLease(
        from stage: LeaderFixture, on range: RangeDescriptor? = nil
    ) -> CacheLeaseGrant? {
        stage.hear(.cacheLeaseRequest, from: Self.holder) {
            Self.request(range ?? stage.range, number: stage.now.nanoseconds).encode(into: &$0)
        }
        return stage.take(.cacheLeaseGrant, to: 4).first?.withRawSpan { try? CacheLeaseGrant($0) }
    }

    private func acknowledge(_ index: UInt64, to stage: LeaderFixture) {
        stage.hear(.cacheLeaseRequest, from: Self.holder) {
            Self.request(stage.range, number: 0, index: index).encode(into: &$0)
        }
    }

    private func propose(_ number: UInt64, to stage: LeaderFixture) {
        var command = ByteWriter()
        JournalMachine.append([1], number, into: &command)
        stage.hear(.proposal, from: LeaderFixture.address(3)) { writer in
            CommandEnvelope(
                range: stage.range.id, boundaryVersion: stage.range.boundaryVersion,
                lane: LaneID(node: NodeID(3), epoch: LivenessEpoch(1), worker: WorkerIndex(0)),
                number: number, time: .zero, count: 1
            ).encode(into: &writer)
            [UInt8(1)].withRawSpan { writer.append(lengthPrefixed32: $0) }
            command.array.withRawSpan { writer.append(lengthPrefixed32: $0) }
        }
    }

    private func responses(_ stage: LeaderFixture) -> Int {
        stage.take(.proposalResponse, to: 3).count
    }

    @Test("a command's response waits until the holder has acknowledged it or lost its lease")
    func waitsForHolder() throws {
        let stage = leader()
        let grant = try #require(requestLease(from: stage))
        #expect(grant.until == stage.now + RangeLimits.leaseTime)
        propose(1, to: stage)
        let frame = try #require(stage.take(.cacheInvalidation, to: 4).first)
        let invalidation = frame.withRawSpan { try? CacheInvalidation($0) }
        #expect(invalidation?.previousIndex == grant.index && invalidation?.index == stage.index)
        acknowledge(grant.index, to: stage)
        acknowledge(stage.index + 1, to: stage)
        #expect(responses(stage) == 0)
        acknowledge(stage.index, to: stage)
        #expect(responses(stage) == 1)
        propose(2, to: stage)
        stage.pass(RangeLimits.leaseTime)
        #expect(responses(stage) == 0)
        stage.pass(RangeLimits.leaseMargin)
        #expect(responses(stage) == 1)
    }

    @Test("a holder that acknowledges nothing delays one command, and must catch up for a lease")
    func lateHolder() {
        let stage = leader()
        #expect(requestLease(from: stage) != nil)
        propose(1, to: stage)
        for _ in 0..<4 {
            stage.pass(RangeLimits.leaseRenewAfter)
            #expect(requestLease(from: stage)?.until == .zero)
        }
        #expect(responses(stage) == 1)
        propose(2, to: stage)
        #expect(responses(stage) == 1)
        acknowledge(stage.index, to: stage)
        #expect(requestLease(from: stage)?.until == stage.now + RangeLimits.leaseTime)
    }

    @Test(
        "a new leader waits for unknown holders only if the range has had cache leases",
        arguments: [3, 7])
    func newLeader(copies: Int) {
        let stage = leader(copies: copies)
        #expect((requestLease(from: stage) != nil) == (copies == 3))
        stage.follow(2)
        stage.lead()
        propose(1, to: stage)
        for node in [2, 3].map(LeaderFixture.address) {
            var report = Self.request(stage.range, number: 0, index: stage.index)
            report.holder = node
            stage.hear(.leaseRequest, from: node) { report.encode(into: &$0) }
        }
        #expect(responses(stage) == (copies == 3 ? 0 : 1))
        stage.pass(Self.longest)
        #expect(responses(stage) == (copies == 3 ? 1 : 0))
    }

    @Test("no lease is granted without a quorum, or for other boundaries")
    func denied() {
        let stage = leader()
        var other = stage.range
        other.boundaryVersion += 1
        #expect(requestLease(from: stage, on: other) == nil)
        stage.delaysReadPermits = true
        #expect(requestLease(from: stage) == nil)
        stage.delaysReadPermits = false
        #expect(stage.take(.cacheLeaseGrant, to: 4).count == 1)
    }

    // MARK: The holder

    private static let range = RangeMap.initialRanges(
        store: .dist, count: 1, node: NodeID(1), workers: 1)[0]
    private static let until = Instant(nanoseconds: 77)

    private static func grant(term: UInt64 = 2, index: UInt64) -> CacheLeaseGrant {
        CacheLeaseGrant(to: request(range, number: 1), term: term, index: index, until: until)
    }

    private static func invalidation(after index: UInt64, _ changes: [UInt8]?) -> CacheInvalidation
    {
        CacheInvalidation(
            range: range.id, term: 2, previousIndex: index, index: index + 1, changes: changes)
    }

    @Test("a holder starts a generation whenever it may have missed a change")
    func generations() {
        let grantor = LeaderFixture.address(1)
        var leases = HeldCacheLeases()
        leases.record(Self.grant(index: 5), from: grantor)
        leases.record(Self.invalidation(after: 5, []), from: grantor)
        leases.record(Self.grant(index: 6), from: grantor)
        #expect(leases.generation == 1)
        leases.record(Self.invalidation(after: 7, []), from: grantor)
        #expect(leases.generation == 2)
        leases.record(Self.invalidation(after: 8, nil), from: grantor)
        #expect(leases.generation == 3)
        leases.record(Self.grant(index: 10), from: grantor)
        #expect(leases.generation == 4)
        leases.record(Self.grant(term: 3, index: 10), from: grantor)
        #expect(leases.generation == 5)
        leases.record(Self.invalidation(after: 10, []), from: grantor)
        #expect(leases.generation == 6 && leases.expiry(of: [Self.range]) == .zero)
    }

    @Test("a new leader continues a lease only if the holder has missed nothing")
    func handover() {
        func isContinued(_ change: (inout CacheLeaseGrant) -> Void) -> Bool {
            var leases = HeldCacheLeases()
            leases.record(Self.grant(index: 5), from: LeaderFixture.address(1))
            var grant = Self.grant(term: 3, index: 7)
            grant.emptyEntries = 2
            grant.until = Self.until + RangeLimits.leaseRenewAfter
            change(&grant)
            leases.record(grant, from: LeaderFixture.address(2))
            return leases.generation == 1
        }
        #expect(isContinued { _ in })
        #expect(!isContinued { $0.emptyEntries = 1 })
        #expect(!isContinued { $0.index = 4 })
        #expect(!isContinued { $0.term = 1 })
        #expect(!isContinued { $0.boundaryVersion += 1 })
        #expect(!isContinued { $0.until = .zero })
        #expect(!isContinued { $0.until = Self.until + RangeLimits.leaseTime })
    }

    @Test("a lease does not cover a range whose boundaries have changed")
    func coverage() {
        var leases = HeldCacheLeases()
        leases.record(Self.grant(index: 5), from: LeaderFixture.address(1))
        #expect(leases.expiry(of: [Self.range]) == Self.until)
        var lower = Self.range
        lower.boundaryVersion += 1
        #expect(leases.expiry(of: [lower]) == .zero)
    }

    @Test("a worker renews its leases only while it publishes")
    func idle() {
        var leases = HeldCacheLeases()
        let later = Instant.zero + RangeLimits.cacheLeaseIdleMax
        let steps: [(UInt64, Instant)] = [(0, .zero), (1, .zero), (1, later), (2, later)]
        let renewals = steps.map { leases.shouldRenew(publishCount: $0.0, at: $0.1) }
        #expect(renewals == [false, true, false, true])
    }

    @Test("a route response from another replica than the grantor is counted")
    func otherReplica() {
        var grantors = CacheGrantors()
        grantors.record(LeaderFixture.address(1), of: Self.range.id, until: Self.until)
        grantors.recordResponse(of: Self.range.id, LeaderFixture.address(1))
        #expect(grantors.otherResponses == 0)
        grantors.recordResponse(of: Self.range.id, LeaderFixture.address(2))
        #expect(grantors.otherResponses == 1)
        #expect(grantors.grantor(of: Self.range.id, at: Self.until) == nil)
    }

    @Test("grants and invalidations round-trip, and truncated encodings are rejected")
    func format() {
        var grant = ByteWriter()
        Self.grant(index: 5).encode(into: &grant)
        #expect(grant.array.withRawSpan { try? CacheLeaseGrant($0) } == Self.grant(index: 5))
        for count in 0..<grant.count {
            #expect(Array(grant.array[..<count]).withRawSpan { try? CacheLeaseGrant($0) } == nil)
        }
        for changes in [nil, [], [1, 2]] as [[UInt8]?] {
            var writer = ByteWriter()
            let sent = Self.invalidation(after: 5, changes)
            sent.encode(into: &writer)
            #expect(writer.array.withRawSpan { try? CacheInvalidation($0) } == sent)
            #expect(Array(writer.array[..<34]).withRawSpan { try? CacheInvalidation($0) } == nil)
        }
    }
}
