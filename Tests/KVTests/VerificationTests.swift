import Base
import KV
import Testing

@Suite("Decisions of replica verification")
struct VerificationTests {
    private static let (one, other) = (
        ChecksumResult.checksum(1, rows: 5), ChecksumResult.checksum(2, rows: 5)
    )

    private func report(
        _ voters: [ChecksumResult], learners: [ChecksumResult] = [], canSpare: Bool = true
    ) -> VerificationReport {
        let replicas = (voters + learners).enumerated().map { index, result in
            VerificationReport.Replica(
                node: NodeID(UInt64(index + 1)), id: UInt64(index + 1),
                isVoter: index < voters.count, result: result)
        }
        return VerificationReport(
            range: .system, startedAt: .zero, logIndex: 9, replicas: replicas,
            canSpare: { _ in canSpare })
    }

    @Test("a missing checksum is no fault")
    func missing() {
        #expect(report([Self.one]).outcome == .consistent)
        #expect(report([Self.one, .unavailable, .unavailable]).outcome == .incomplete)
        #expect(report([Self.one, .unavailable, .unavailable]).faulty.isEmpty)
    }

    @Test("only replicas outside a majority are repaired")
    func minority() {
        let found = report([Self.other, Self.one, Self.one], learners: [.damaged])
        #expect(found.outcome == .repairing && found.faulty.map(\.node.rawValue) == [1, 4])
    }

    @Test("nothing is repaired without a majority of both the voters and the checksums")
    func noMajority() {
        #expect(report([Self.one, Self.other]).outcome == .unresolved)
        #expect(report([Self.one, .damaged, .unavailable]).outcome == .unresolved)
        #expect(report([Self.one], learners: [Self.other, Self.other]).outcome == .unresolved)
        #expect(report([.damaged]).outcome == .unresolved)
    }

    @Test("a node that other ranges need does not discard its damaged files")
    func needed() {
        #expect(report([Self.one, Self.one, .damaged], canSpare: false).outcome == .unresolved)
    }

    @Test("a message survives encoding, and a truncated one is refused")
    func encoding() throws {
        let message = VerificationMessage.report(report([Self.one, .damaged, .unavailable]))
        var writer = ByteWriter()
        message.encode(into: &writer)
        let bytes = writer.array
        #expect(bytes.withRawSpan { try? VerificationMessage($0) } == message)
        for count in bytes.indices {
            #expect(Array(bytes[..<count]).withRawSpan { try? VerificationMessage($0) } == nil)
        }
    }

    @Test("each range is due once per interval, and never before the announced wait")
    func schedule() throws {
        let ranges = (1...8).map { RangeID(store: .inbox, number: $0) }
        var schedule = VerificationSchedule(interval: .seconds(3_600))
        var time = WallTime(milliseconds: 1_000_000)
        #expect(schedule.takeDue(among: ranges, at: time).isEmpty)
        var due: [RangeID] = []
        for _ in ranges {
            let wait = try #require(schedule.wait(for: ranges, at: time))
            let next = time.milliseconds + UInt64(wait.nanoseconds / 1_000_000)
            #expect(schedule.takeDue(among: ranges, at: WallTime(milliseconds: next - 1)).isEmpty)
            time = WallTime(milliseconds: next)
            due += schedule.takeDue(among: ranges, at: time)
        }
        #expect(due.sorted() == ranges && time.milliseconds <= 4_600_000)
        #expect(VerificationSchedule().wait(for: ranges, at: time) == nil)
    }
}
