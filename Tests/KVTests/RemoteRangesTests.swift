import Base
import KV
import Testing

@Suite("Tracking of ranges that a node does not replicate")
struct RemoteRangesTests {
    private static let own = NodeID(9)
    private static let whole = range(1, .all, version: 1)

    private static func range(
        _ number: UInt64, _ bounds: KeyBounds, version: UInt64
    ) -> RangeDescriptor {
        RangeDescriptor(
            id: RangeID(store: .inbox, number: number), bounds: bounds, boundaryVersion: version,
            leader: WorkerAddress(node: NodeID(1), worker: WorkerIndex(0)), voters: [NodeID(1)])
    }

    private static func report(sessions: Int) -> RangeReport {
        var holding = UsageLedger.Holding(tenant: [7])
        holding.amounts.storedSessions = sessions
        holding.amounts.retainedBytes = 11
        return RangeReport(whole, holdings: [holding])
    }

    @Test("a report round-trips, and every truncated encoding is rejected")
    func format() {
        var writer = ByteWriter()
        Self.report(sessions: 3).encode(into: &writer)
        #expect(writer.array.withRawSpan { try? RangeReport($0) } == Self.report(sessions: 3))
        for count in 0..<writer.count {
            #expect(Array(writer.array[..<count]).withRawSpan { try? RangeReport($0) } == nil)
        }
    }

    @Test("the two halves of a split are adopted together")
    func split() {
        var remote = RemoteRanges(node: Self.own, usage: UsageLedger())
        let lower = Self.range(1, KeyBounds(start: [], end: [5]), version: 2)
        let upper = Self.range(2, KeyBounds(start: [5], end: nil), version: 2)
        let map = RangeMap([Self.whole])
        #expect(remote.receive(RangeReport(upper), map: map, now: .zero) == [])
        #expect(remote.receive(RangeReport(lower), map: map, now: .zero) == [lower, upper])
    }

    @Test("a tenant's quota counts the last report until the range gets a local replica")
    func usage() {
        let ledger = UsageLedger()
        var remote = RemoteRanges(node: Self.own, usage: ledger)
        let map = RangeMap([Self.whole])
        for report in [Self.report(sessions: 5), Self.report(sessions: 3), .init(Self.whole)] {
            _ = remote.receive(report, map: map, now: .zero)
        }
        remote.forgetLocal(in: map)
        #expect(ledger.amounts(of: [7]).storedSessions == 3)
        var local = Self.whole
        local.learners = [Self.own]
        remote.forgetLocal(in: RangeMap([local]))
        #expect(ledger.amounts(of: [7]) == .zero)
    }

    @Test("a report is relayed if it has changed, if the map lacks it, or after a long time")
    func relay() {
        var remote = RemoteRanges(node: Self.own, usage: UsageLedger())
        let map = RangeMap([Self.whole])
        var elected = Self.whole
        elected.leaderTerm += 1
        #expect(remote.receive(RangeReport(Self.whole), map: map, now: .zero) == [Self.whole])
        #expect(remote.receive(RangeReport(Self.whole), map: map, now: .zero) == [])
        #expect(remote.receive(RangeReport(elected), map: map, now: .zero) == [elected])
        #expect(remote.receive(RangeReport(elected), map: RangeMap(), now: .zero) == [elected])
        let later = Instant.zero + RangeLimits.reportRelayRepeat
        #expect(remote.receive(RangeReport(elected), map: map, now: later) == [elected])
    }

    @Test("a range whose reports have stopped is treated as leaderless")
    func silence() {
        var remote = RemoteRanges(node: Self.own, usage: UsageLedger())
        _ = remote.receive(RangeReport(Self.whole), map: RangeMap(), now: .zero)
        #expect(!remote.isSilent(Self.whole, at: .zero + RangeLimits.reportRepeat))
        #expect(remote.isSilent(Self.whole, at: .zero + RangeLimits.reportSilenceMax))
    }
}
