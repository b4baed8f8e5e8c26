import Base
import NodeAPI
import Testing

@Suite("Whether a zone may fail")
struct AdminZoneTests {
    /// The nodes are numbered from 1. Returns the zones that may fail.
    private func expendable(
        _ zones: [String], voters: [[UInt64]]?, down: UInt64? = nil, stores: [UInt64] = []
    ) -> [String] {
        let members = zip(UInt64(1)..., zones).map { number, zone in
            AdminZone.Member(
                NodeID(number), zone: zone, isDependable: number != down,
                servesClients: !stores.contains(number))
        }
        let ranges = voters?.map { $0.map { NodeID($0) } }
        return AdminZone.all(of: members, voters: ranges).filter(\.mayFail).map(\.name)
    }

    @Test("any of three zones may fail")
    func threeZones() {
        #expect(expendable(["a", "b", "c"], voters: [[1, 2, 3]]) == ["a", "b", "c"])
    }

    @Test("a zone with two voters of any range must not fail")
    func twoZones() {
        let zones = ["a", "a", "b", "b"]
        #expect(expendable(zones, voters: [[1, 2, 3]]) == ["b"])
        #expect(expendable(zones, voters: [[1, 2, 3], [1, 3, 4]]) == [])
    }

    @Test("while a node is down, only its own zone may fail")
    func nodeDown() {
        #expect(expendable(["a", "b", "c"], voters: [[1, 2, 3]], down: 2) == ["b"])
    }

    @Test("the only zone that serves clients must not fail")
    func frontNodes() {
        let zones = ["a", "b", "c", "a"]
        #expect(expendable(zones, voters: [[1, 2, 3]], stores: [1, 2, 3]) == ["b", "c"])
    }

    @Test("nodes without a zone survive every zone, and no zone may fail while ranges are unknown")
    func unknown() {
        #expect(expendable(["a", "", ""], voters: [[1, 2, 3]]) == ["a"])
        #expect(expendable(["a", "b", "c"], voters: nil) == [])
    }
}
