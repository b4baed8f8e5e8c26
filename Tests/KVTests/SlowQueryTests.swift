import Base
import KV
import Testing

/// Responds to every query with 5 MiB, which it has to read. The test decides when a read ends.
private final class ImageMachine: RangeMachine {
    static let imageBytes = 5 << 20

    private var reading: [QueryTicket] = []
    private(set) var readCount = 0
    let nextDue = WallTime.distantFuture
    let middleKey: [UInt8]? = nil

    func query(_ query: RawSpan, ticket: QueryTicket, output: MachineOutput) {
        switch output.requestRoom(forResponse: Self.imageBytes) {
        case .available:
            readCount += 1
            reading.append(ticket)
            output.read(0, keys: [[1]])
        case .later: break
        case .exhausted: output.respond(ticket) { $0.append(UInt8(0)) }
        }
    }

    /// Any message ends the reads.
    func receive(_ kind: MessageKind, _ body: RawSpan, from: WorkerAddress, output: MachineOutput) {
        for ticket in exchange(&reading, with: []) {
            output.respond(ticket) { $0.append([UInt8](repeating: 1, count: Self.imageBytes)) }
        }
    }

    func apply(_ command: RawSpan, at position: ApplyPosition, output: MachineOutput) {}
    func applyDue(at position: ApplyPosition, output: MachineOutput) {}
    func completeRead(_ token: UInt64, values: [[UInt8]?], output: MachineOutput) {}
    func leadershipChanged(_ position: ApplyPosition?, output: MachineOutput) {}
    func load(key: RawSpan, value: RawSpan) {}
    func splitKey(near key: [UInt8]) -> [UInt8]? { nil }
    func splitOff(at key: [UInt8], output: MachineOutput) -> any RangeMachine { self }
}

@Suite("Queries with a slow or large response")
struct SlowQueryTests {
    private let machine = ImageMachine()
    private let leader: LeaderFixture

    init() { leader = LeaderFixture(.retain, machine: machine) }

    private func ask(_ request: UInt64, from node: UInt64 = 2) {
        let query = Query(
            range: leader.range.id, boundaryVersion: leader.range.boundaryVersion,
            epoch: LivenessEpoch(1), request: request)
        leader.hear(.query, from: LeaderFixture.address(node)) { query.encode(into: &$0) }
    }

    private func endReads() {
        leader.hear(.inboxCredit, from: LeaderFixture.address(2)) {
            MachineMessage.encodeHead(
                range: leader.range.id, boundaryVersion: 0, key: [UInt8]().span.bytes, into: &$0)
        }
    }

    /// For each new response, whether it has the image.
    private func responses(to node: UInt64 = 2) -> [Bool] {
        leader.take(.queryResponse, to: node).map { $0.count > ImageMachine.imageBytes }
    }

    @Test("a repeat adds no work while its query is read, waits or is in transit")
    func repeats() {
        leader.setUnhandledMail { _ in ImageMachine.imageBytes }
        for request in [1, 1, 2, 2, 1] as [UInt64] { ask(request) }
        endReads()
        for request in [1, 2] as [UInt64] { ask(request) }
        #expect(machine.readCount == 1 && responses() == [true])
        leader.setUnhandledMail { _ in 0 }
        leader.pass(.milliseconds(1))
        endReads()
        #expect(machine.readCount == 2 && responses() == [true])
    }

    @Test("a response that was lost is sent again")
    func lost() {
        for _ in 0..<2 {
            ask(1)
            endReads()
        }
        #expect(responses() == [true, true])
    }

    @Test("a slow link delays no other node, and its own queries are refused in time")
    func slowLink() {
        leader.setUnhandledMail { $0.node == NodeID(2) ? ImageMachine.imageBytes : 0 }
        ask(1)
        endReads()
        ask(2)
        ask(1, from: 3)
        endReads()
        #expect(responses() == [true] && responses(to: 3) == [true])
        leader.pass(.seconds(2))
        #expect(responses() == [false])
    }

    @Test("a read that never ends blocks others only until its sender has given up")
    func hungRead() {
        ask(1)
        leader.pass(RangeLimits.queryTimeMax)
        ask(2)
        #expect(machine.readCount == 2)
    }
}
