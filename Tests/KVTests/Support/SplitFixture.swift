import Base
import KV
import RangeSimulation

/// A host that leads two ranges. The fixture acts as their logs, and commits entries on request.
final class SplitFixture {
    static let address = WorkerAddress(node: NodeID(1), worker: WorkerIndex(0))
    private static let consensus = WorkerAddress(node: NodeID(1), worker: .consensus)

    let host: RangeHost
    /// The range that tests split, which starts at the empty key, and the range after it.
    let range: RangeID
    let neighbor: RangeID
    var now = Instant(nanoseconds: 1_000_000_000)
    private let sendBuffer = SendBuffer()
    private var sent: [(kind: MessageKind, body: [UInt8])] = []
    private var indexes: [RangeID: UInt64] = [:]
    private var numbers: [RangeID: UInt64] = [:]
    private var lastTicket: UInt64 = 0

    /// The first range gets the keys `[1]` to `[keys]`. `others` are only in the range map.
    init(_ store: StoreKind = .retain, voters: UInt64 = 3, keys: UInt8 = 8, others: Int = 0) {
        func descriptor(_ number: Int, _ start: [UInt8], _ end: [UInt8]?) -> RangeDescriptor {
            RangeDescriptor(
                id: RangeID(store: store, number: UInt64(number)),
                bounds: KeyBounds(start: start, end: end), leader: nil,
                voters: (1...voters).map { NodeID($0) })
        }
        func start(_ other: Int) -> [UInt8] { [200, UInt8(other >> 8), UInt8(other & 0xFF)] }
        let led = [descriptor(1, [], [100]), descriptor(2, [100], start(0))]
        let rest = (0..<others).map { descriptor($0 + 3, start($0), start($0 + 1)) }
        (range, neighbor) = (led[0].id, led[1].id)
        host = RangeHost(
            address: Self.address, workers: 1, sendBuffer: sendBuffer, map: RangeMap(led + rest),
            seed: 1, consensus: Self.consensus)
        for one in led { host.open(AppliedState(one), machine: JournalMachine()) }
        for one in led { elect(1, in: one.id, term: 2) }
        for key in 0..<keys { append([key + 1], to: range) }
        commit()
        sent = []
    }

    func hear(_ kind: MessageKind, _ write: (inout ByteWriter) -> Void) {
        var body = ByteWriter()
        write(&body)
        host.receive(kind, body.array.span.bytes, from: Self.address, now: now)
    }

    func elect(_ node: UInt64, in range: RangeID, term: UInt64) {
        hear(.leadership) {
            Leadership(range: range, term: term, isHere: node == 1, leader: NodeID(node))
                .encode(into: &$0)
        }
        turn()
    }

    func append(_ key: [UInt8], to range: RangeID, version: UInt64 = 1) {
        numbers[range, default: 0] += 1
        var command = ByteWriter()
        JournalMachine.append(key, 1, into: &command)
        hear(.proposal) { writer in
            CommandEnvelope(
                range: range, boundaryVersion: version,
                lane: LaneID(node: NodeID(1), epoch: LivenessEpoch(1), worker: WorkerIndex(0)),
                number: numbers[range] ?? 0, time: .zero, count: 1
            ).encode(into: &writer)
            writer.append(lengthPrefixed32: key.span.bytes)
            writer.append(lengthPrefixed32: command.array.span.bytes)
        }
    }

    /// Sends a query to a range in its current boundaries.
    func query(_ range: RangeID, version: UInt64) {
        hear(.query) { writer in
            Query(range: range, boundaryVersion: version, epoch: LivenessEpoch(1), request: 1)
                .encode(into: &writer)
            writer.append([2, 0, 1, 7])
        }
    }

    func split(near key: [UInt8]? = nil, version: UInt64? = nil) {
        lastTicket += 1
        host.requestSplit(
            range, near: key, expectedBoundaryVersion: version,
            ticket: RangeChangeTicket(.test, lastTicket))
    }

    func transfer(to node: UInt64) {
        lastTicket += 1
        host.requestTransfer(range, to: NodeID(node), ticket: RangeChangeTicket(.test, lastTicket))
    }

    func takeOutcomes() -> [RangeChangeOutcome] { host.takeOutcomes(for: .test).map(\.outcome) }

    func turn(after time: Duration = .milliseconds(1)) {
        now = now + time
        _ = host.turn(now: now, wallTime: WallTime(milliseconds: 1))
        for block in sendBuffer.blocks {
            _ = SendBuffer.forEachFrame(in: block.bytes.bytes) { sent.append(($0, $1.array)) }
            block.bytes.removeAll()
        }
    }

    /// The bodies of the frames of one kind that were sent since the last call.
    func take(_ kind: MessageKind) -> [[UInt8]] {
        defer { sent.removeAll { $0.kind == kind } }
        return sent.filter { $0.kind == kind }.map(\.body)
    }

    /// Runs a turn that proposes entries, commits them, and runs a turn that applies them.
    func commit() {
        turn()
        for body in take(.entryProposal) {
            var reader = ByteReader(body.span.bytes)
            guard let range = try? reader.readRangeID(body.span.bytes) else { continue }
            let index = indexes[range, default: AppliedState.firstIndex] + 1
            indexes[range] = index
            hear(.entryCommitted) {
                CommittedEntry(range: range, index: index, term: 2)
                    .encode(Array(body[reader.offset...]), into: &$0)
            }
        }
        turn()
    }

    func takeQueryStatuses() -> [QueryStatus] {
        take(.queryResponse).compactMap { body in
            var reader = ByteReader(body.span.bytes)
            return try? QueryResponse(body.span.bytes, reader: &reader).status
        }
    }
}
