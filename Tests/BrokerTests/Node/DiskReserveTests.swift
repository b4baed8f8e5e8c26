import Base
import Broker
import Testing

@Suite("New sessions on a full disk")
struct DiskReserveTests {
    private static let freeBytes = 16 << 20
    private static let nameBytes = 1_000

    private func review(_ reserve: DiskReserve) {
        reserve.review(areDisksFull: true, freeBytes: UInt64(Self.freeBytes), NodeLimits())
    }

    /// Each admitting node offers `burst` sessions between two reviews. Returns how many pass.
    private func admitted(copies: Int, admitting: Int, burst: Int) -> Int {
        let reserves = (0..<admitting).map { _ in DiskReserve() }
        for reserve in reserves { reserve.record(copies: copies) }
        var total = 0
        for _ in 0..<100 {
            reserves.forEach(review)
            for reserve in reserves {
                let count = (0..<burst).count { _ in
                    reserve.takeSessionSpace(nameBytes: Self.nameBytes, willBytes: 0)
                }
                for node in reserves {
                    node.addRows(count, memoryBytes: 0)
                    node.addData(count * 256)
                }
                total += count
            }
        }
        return total
    }

    @Test("sessions take a quarter, however many nodes admit them", arguments: [50, 5_000])
    func takesQuarter(burst: Int) {
        let alone = admitted(copies: 1, admitting: 1, burst: burst)
        // The name is stored twice.
        #expect((3...4).contains(Self.freeBytes / (alone * 2 * Self.nameBytes)))
        for admitting in 1...3 {
            let count = admitted(copies: 3, admitting: admitting, burst: burst)
            #expect(abs(count - alone) < alone / 8, "\(admitting) nodes admitted \(count)")
        }
    }

    @Test("wills beyond a tenant's share have an allowance for each hour")
    func earlyWills() {
        let reserve = DiskReserve()
        var limits = NodeLimits()
        limits.diskReserve = 256 << 20
        for (reviews, expected) in [(1, 16_000..<16_800), (3_000, 0..<1), (600, 16_000..<16_800)] {
            for _ in 0..<reviews { reserve.review(areDisksFull: false, freeBytes: nil, limits) }
            let count = (0..<20_000).count { _ in reserve.takeEarlyWillSpace(1_000) }
            #expect(expected.contains(count))
        }
    }

    @Test("clean sessions with wills and long IDs count while they are connected")
    func countsConnectedClients() {
        let reserve = DiskReserve()
        var total = 0
        for _ in 0..<100 {
            review(reserve)
            let count = (0..<100).count { _ in
                reserve.takeSessionSpace(nameBytes: Self.nameBytes, willBytes: 7)
            }
            reserve.addRows(0, memoryBytes: count * Self.nameBytes)
            total += count
        }
        #expect((2_000..<3_000).contains(total))
    }

    @Test("a burst of clients with wills gets a whole quarter through one node, also a front node")
    func admitsBurst() {
        var (store, front) = (NodeLimits(), NodeLimits())
        store.diskReserve = 256 << 20
        front.remoteDiskReserve = 256 << 20
        for limits in [store, front] {
            let reserve = DiskReserve()
            reserve.record(copies: 3)
            for _ in 0..<3 {
                reserve.review(areDisksFull: true, freeBytes: nil, limits)
                let count = (0..<15_000).count { _ in
                    reserve.takeSessionSpace(nameBytes: 20, willBytes: 4_000)
                }
                #expect(count == 15_000)
            }
        }
    }

    @Test("clients with long IDs that come and go use nothing up", arguments: [1, 3])
    func releasesNames(copies: Int) {
        let reserve = DiskReserve()
        reserve.record(copies: copies)
        for _ in 0..<100 {
            review(reserve)
            let count = (0..<500).count { _ in
                reserve.takeSessionSpace(nameBytes: Self.nameBytes, willBytes: 7)
            }
            #expect(count == 500)
        }
    }
}
