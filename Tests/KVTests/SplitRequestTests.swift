import Base
import KV
import RangeSimulation
import Testing

/// Requests to split a range or to transfer its leadership, and their outcomes.
struct SplitRequestTests {
    @Test("a split reports its new range and key, and the range's number fits in 53 bits")
    func splits() throws {
        let fixture = SplitFixture()
        fixture.split(version: 1)
        #expect(fixture.takeOutcomes().isEmpty && fixture.host.splitSteps == [.proposed])
        fixture.commit()
        let upper = try #require(fixture.host.ranges.last)
        #expect(fixture.takeOutcomes() == [.split(upper: upper.id, key: [5])])
        #expect(upper.bounds == KeyBounds(start: [5], end: [100]))
        #expect(upper.id.number >> 52 == 1 && SplitLimits.rangeNumber(from: .max) < 1 << 53)
    }

    @Test("a split that cannot be made is refused with the reason")
    func refusals() {
        let fixture = SplitFixture()
        fixture.split(version: 7)
        fixture.split(near: [150])
        #expect(fixture.takeOutcomes() == [.staleVersion(current: 1), .invalidKey])
        fixture.elect(2, in: fixture.range, term: 3)
        fixture.split()
        #expect(fixture.takeOutcomes() == [.notLeader(leader: LeaderFixture.address(2))])
        let hot = SplitFixture(keys: 1)
        hot.split()
        #expect(hot.takeOutcomes() == [.singleKey])
        let full = SplitFixture(others: SplitLimits.rangesPerStoreMax - 2)
        full.split()
        #expect(full.takeOutcomes() == [.tooManyRanges])
    }

    @Test("of two requests at once, the second is refused")
    func twoAtOnce() {
        let fixture = SplitFixture()
        fixture.split(near: [3])
        fixture.split(near: [2])
        fixture.transfer(to: 2)
        #expect(fixture.takeOutcomes() == [.busy, .busy])
        fixture.commit()
        #expect(fixture.host.metrics.splits == 1 && fixture.takeOutcomes().count == 1)
    }

    @Test("a split that timed out and commits late makes its retry stale")
    func lateCommit() {
        let fixture = SplitFixture()
        fixture.split(near: [6])
        fixture.turn(after: .seconds(60))
        #expect(fixture.takeOutcomes().isEmpty)
        let deadline = fixture.host.nextDeadline(now: fixture.now, steadyTime: .zero)
        #expect(deadline <= fixture.now + SplitLimits.splitTimeMax)
        fixture.turn(after: SplitLimits.splitTimeMax)
        #expect(fixture.takeOutcomes() == [.unknown])
        fixture.split(near: [3], version: 1)
        fixture.commit()
        #expect(fixture.takeOutcomes() == [.staleVersion(current: 2)])
        #expect(fixture.host.metrics.splits == 1)
    }

    @Test("a split ends when consensus rejects it or its leader steps down")
    func interrupted() {
        let fixture = SplitFixture()
        fixture.split()
        fixture.turn()
        for entry in fixture.take(.entryProposal) {
            fixture.hear(.entryRefused) { $0.append(entry) }
        }
        fixture.turn()
        #expect(fixture.takeOutcomes() == [.busy])
        fixture.split()
        fixture.elect(2, in: fixture.range, term: 3)
        #expect(fixture.takeOutcomes() == [.unknown])
    }

    @Test("a transfer reports who became leader, or that the node did not take over")
    func transfers() {
        let fixture = SplitFixture()
        fixture.transfer(to: 9)
        fixture.transfer(to: 1)
        #expect(fixture.takeOutcomes() == [.notVoter, .transferred])
        fixture.transfer(to: 2)
        for _ in 0..<10 { fixture.turn(after: SplitLimits.transferRepeat) }
        #expect(fixture.take(.reconfigureRequest).count == SplitLimits.transferAttemptsMax)
        #expect(fixture.takeOutcomes() == [.nodeUnavailable])
        fixture.transfer(to: 2)
        fixture.elect(3, in: fixture.range, term: 3)
        #expect(fixture.takeOutcomes() == [.notLeader(leader: LeaderFixture.address(3))])
        fixture.elect(1, in: fixture.range, term: 4)
        fixture.transfer(to: 2)
        fixture.elect(2, in: fixture.range, term: 5)
        #expect(fixture.takeOutcomes() == [.transferred])
    }

    @Test("a transfer does not cancel a membership change")
    func transferDuringMove() {
        let fixture = SplitFixture()
        #expect(fixture.host.replicate(fixture.range, on: [NodeID(1), NodeID(2), NodeID(4)]))
        fixture.transfer(to: 2)
        #expect(fixture.takeOutcomes() == [.busy])
    }

    @Test("a split in slices pauses its own range and no other")
    func slices() {
        let fixture = SplitFixture(keys: 40)
        fixture.host.splitStepsPerTurn = 2
        fixture.split()
        fixture.append([1], to: fixture.range, version: 2)
        fixture.commit()
        fixture.append([101], to: fixture.neighbor)
        fixture.commit()
        #expect(fixture.host.splitSteps.contains(.moving))
        #expect(fixture.take(.proposalResponse).count == 1)
        for _ in 0..<10 { fixture.turn() }
        #expect(!fixture.host.splitSteps.contains(.moving))
        #expect(fixture.take(.proposalResponse).count == 1)
    }

    @Test("a query that waits for the split's entry is not served in the middle of the split")
    func waitingQuery() throws {
        let fixture = SplitFixture(keys: 40)
        fixture.host.splitStepsPerTurn = 2
        fixture.query(fixture.range, version: 2)
        fixture.split()
        fixture.turn()
        let splitIndex = AppliedState.firstIndex + 2
        fixture.hear(.readPermit) {
            ReadPermit(range: fixture.range, number: 1, index: splitIndex).encode(into: &$0)
        }
        fixture.commit()
        #expect(fixture.takeQueryStatuses() == [.busy])
    }

    @Test("only the parent's leader is the candidate of the upper half", arguments: [true, false])
    func candidate(isLeading: Bool) throws {
        let fixture = SplitFixture()
        fixture.split()
        fixture.turn()
        if !isLeading { fixture.elect(2, in: fixture.range, term: 3) }
        fixture.commit()
        let body = try #require(fixture.take(.replicaOpened).last)
        var reader = ByteReader(body.span.bytes)
        let opened = try OpenedReplica(body.span.bytes, reader: &reader)
        #expect(opened.isCandidate == isLeading)
    }

    @Test("on a standalone node, the upper half of an inbox range waits for an owner resync")
    func standaloneResync() throws {
        let fixture = SplitFixture(.inbox, voters: 1)
        fixture.query(fixture.range, version: 1)
        fixture.split()
        fixture.commit()
        #expect(!fixture.takeQueryStatuses().contains(.busy))
        let upper = try #require(fixture.host.ranges.last).id
        fixture.elect(1, in: upper, term: 3)
        #expect(fixture.take(.ownerResyncRequest).count == 1)
        fixture.query(upper, version: 2)
        fixture.turn()
        #expect(fixture.takeQueryStatuses() == [.busy])
        fixture.hear(.ownerResyncDone) {
            OwnerResyncDone(range: upper, term: 3, workers: 1).encode(into: &$0)
        }
        fixture.turn()
        fixture.query(upper, version: 2)
        fixture.commit()
        #expect(fixture.takeQueryStatuses() == [.answered])
    }
}
