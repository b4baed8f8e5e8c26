import Base
import KV
import RangeSimulation
import Testing

/// A state store that accepts a checkpoint and never completes it.
private final class StalledLogPort: StateStorePort {
    let isDiskFull = false
    var checkpoints = 0
    var tickets: [UInt64] = []
    var installs = 0
    func write(_ checkpoint: Checkpoint) { checkpoints += 1 }
    func read(_ store: StoreKind, _ keys: [[UInt8]], bytesMax: Int, ticket: UInt64) {
        tickets.append(ticket)
    }
    func release(_ checkpoint: Checkpoint) {}
    func install(_ range: RangeID, replacing bounds: KeyBounds?) { installs += 1 }
    func compact(_ request: CompactionRequest) {}
    func load(_ bounds: KeyBounds) {}
    func computeChecksum(_ request: ChecksumRequest, ticket: UInt64) {}
    func discardState(damagedIn range: RangeID) {}
    func remove(_ range: RangeID, _ bounds: KeyBounds) {}
}

/// Checks how much a worker keeps in memory while its disk is slow.
struct SlowDiskTests {
    private static let address = WorkerAddress(node: NodeID(1), worker: WorkerIndex(0))
    private static let consensus = WorkerAddress(node: NodeID(1), worker: .consensus)

    /// A host that leads one range. Every entry that it proposes is committed immediately.
    private final class Rig {
        let logPort = StalledLogPort()
        let sendBuffer = SendBuffer()
        let host: RangeHost
        let machine = JournalMachine()
        let range: RangeID
        /// The statuses of the query responses so far.
        private(set) var responses: [QueryStatus] = []
        /// The sizes of the proposed entries.
        private(set) var entries: [Int] = []
        var commits = true
        private var index = AppliedState.firstIndex
        private var number: UInt64 = 1

        init() {
            let list = RangeMap.initialRanges(store: .inbox, count: 1, node: NodeID(1), workers: 1)
            range = list[0].id
            host = RangeHost(
                address: address, workers: 1, sendBuffer: sendBuffer, map: RangeMap(list), seed: 1,
                consensus: consensus, storePort: logPort)
            host.layerBytesMax = 10_000
            host.makeMachine = { _ in JournalMachine() }
            host.open(AppliedState(list[0]), machine: machine)
            hear(.leadership) {
                Leadership(range: range, term: 1, isHere: true, leader: NodeID(1)).encode(into: &$0)
            }
        }

        func hear(_ kind: MessageKind, _ write: (inout ByteWriter) -> Void) {
            var writer = ByteWriter()
            write(&writer)
            let bytes = writer.array
            host.receive(kind, bytes.span.bytes, from: consensus, now: .zero)
        }

        /// Proposes an append to a long key. Returns the status of the response.
        func propose(keyBytes: Int = 1_000, isRetry: Bool = false) -> ProposalStatus? {
            if isRetry { number -= 1 }
            var key: [UInt8] = Array(repeating: 1, count: keyBytes)
            key[0] = UInt8(truncatingIfNeeded: number)
            var command = ByteWriter()
            JournalMachine.append(key, number, into: &command)
            hear(.proposal) { writer in
                CommandEnvelope(
                    range: range, boundaryVersion: 1,
                    lane: LaneID(node: NodeID(1), epoch: LivenessEpoch(1), worker: WorkerIndex(0)),
                    number: number, time: .zero, count: 1
                ).encode(into: &writer)
                writer.append(lengthPrefixed32: key.span.bytes)
                writer.append(lengthPrefixed32: command.array.span.bytes)
            }
            let status = turns()
            if status == .applied { number += 1 }
            return status
        }

        /// Queries a range for a list that can only be on disk.
        func ask(_ range: RangeDescriptor) {
            hear(.query) { writer in
                Query(
                    range: range.id, boundaryVersion: range.boundaryVersion,
                    epoch: LivenessEpoch(1), request: 1
                ).encode(into: &writer)
                writer.append([2, 0, 2, 7, 7])
            }
        }

        /// Runs three turns. Returns the status of the last proposal response, if any.
        func turns() -> ProposalStatus? {
            var status: ProposalStatus?
            for _ in 0..<3 {
                _ = host.turn(now: .zero, wallTime: WallTime(milliseconds: 5))
                for block in sendBuffer.blocks {
                    let bytes = block.bytes.array
                    block.bytes.removeAll()
                    _ = bytes.withUnsafeBytes { frames in
                        SendBuffer.forEachFrame(in: frames) { status = take($0, $1) ?? status }
                    }
                }
            }
            return status
        }

        private func take(_ kind: MessageKind, _ body: RawSpan) -> ProposalStatus? {
            var reader = ByteReader(body)
            if kind == .proposalResponse {
                return try? ProposalResponse(body, reader: &reader).status
            }
            if kind == .queryResponse, let response = try? QueryResponse(body, reader: &reader) {
                responses.append(response.status)
            }
            guard kind == .entryProposal, let range = try? reader.readRangeID(body) else {
                return nil
            }
            entries.append(reader.remaining)
            guard commits else { return nil }
            index += 1
            let entry = body.extracting(reader.offset..<reader.end).array
            hear(.entryCommitted) {
                CommittedEntry(range: range, index: index, term: 1).encode(entry, into: &$0)
            }
            return nil
        }
    }

    @Test("proposals are rejected at the memory limit while a checkpoint is being written")
    func isBounded() {
        let rig = Rig()
        var taken = 0
        while rig.propose() == .applied, taken < 1_000 { taken += 1 }
        #expect(rig.propose() == .busy)
        let limit = rig.host.layerBytesMax * RangeLimits.layersWaitingMax
        #expect(rig.logPort.checkpoints == 1)
        #expect(rig.host.layerBytes > limit && rig.host.layerBytes < limit + 5_000)
        // The disk has caught up. The next checkpoint takes the accumulated changes.
        rig.host.completeCheckpoint()
        #expect(rig.propose() == .busy || rig.logPort.checkpoints == 2)
        #expect(rig.propose() == .applied)
    }

    @Test("a large batch is logged once per term, however often it is retried")
    func logsOnce() {
        let rig = Rig()
        rig.commits = false
        for _ in 0..<3 { #expect(rig.propose(keyBytes: 3_000) == nil) }
        #expect(rig.entries.count { $0 > 3_000 } == 1)
        rig.commits = true
        rig.hear(.leadership) {
            Leadership(range: rig.range, term: 2, isHere: true, leader: NodeID(1)).encode(into: &$0)
        }
        #expect(rig.propose(keyBytes: 3_000) == .applied)
        #expect(rig.propose(keyBytes: 3_000, isRetry: true) == .applied)
        #expect(rig.entries.count { $0 > 3_000 } == 2 && rig.host.metrics.commands == 1)
    }

    @Test("a range is not split again while its last split is still being copied")
    func cutsOneByOne() {
        let rig = Rig()
        for _ in 0..<4 { #expect(rig.propose() == .applied) }
        rig.machine.isWhole = false
        #expect(rig.host.split(rig.range, near: [4]))
        _ = rig.turns()
        #expect(rig.host.metrics.splits == 1)
        #expect(rig.host.split(rig.range, near: [3]) && rig.host.split(rig.range, near: [2]))
        _ = rig.turns()
        #expect(rig.host.metrics.splits == 1)
        rig.machine.isWhole = true
        _ = rig.turns()
        #expect(rig.host.metrics.splits == 3)
    }

    @Test("a new half retries a read that finds nothing until the split has been fully copied")
    func waitsForCopies() throws {
        let rig = Rig()
        for _ in 0..<2 { #expect(rig.propose() == .applied) }
        rig.machine.isWhole = false
        #expect(rig.host.split(rig.range, near: [2]))
        _ = rig.turns()
        let half = try #require(rig.host.ranges.last)
        rig.hear(.leadership) {
            Leadership(range: half.id, term: 1, isHere: true, leader: NodeID(1)).encode(into: &$0)
        }
        _ = rig.turns()
        rig.hear(.ownerResyncDone) {
            OwnerResyncDone(range: half.id, term: half.leaderTerm, workers: 1).encode(into: &$0)
        }
        _ = rig.turns()
        rig.ask(half)
        _ = rig.turns()
        try #require(rig.logPort.tickets.count == 1)
        rig.host.completeRead(rig.logPort.tickets[0], [nil])
        _ = rig.turns()
        try #require(rig.logPort.tickets.count == 2)
        rig.machine.isWhole = true
        rig.host.completeRead(rig.logPort.tickets[1], [nil])
        _ = rig.turns()
        #expect(rig.logPort.tickets.count == 2)
    }

    @Test("a state machine's pending queries are rejected when it loses leadership")
    func refusesOpenQueries() throws {
        let rig = Rig()
        _ = rig.turns()
        rig.ask(try #require(rig.host.ranges.first))
        _ = rig.turns()
        try #require(rig.logPort.tickets.count == 1 && rig.responses.isEmpty)
        rig.hear(.leadership) {
            Leadership(range: rig.range, term: 2, isHere: false, leader: NodeID(2))
                .encode(into: &$0)
        }
        _ = rig.turns()
        #expect(rig.responses == [.notLeader])
        // The state machine's own response arrives late.
        rig.host.completeRead(rig.logPort.tickets[0], [nil])
        _ = rig.turns()
        #expect(rig.responses == [.notLeader])
    }

    /// The new range's rows are within the bounds that the state store still attributes to the old
    /// replica.
    @Test("a snapshot is not installed until the range split off from its replica is on disk")
    func replacesBehindTheCut() throws {
        let rig = Rig()
        #expect(rig.propose() == .applied && rig.propose() == .applied)
        #expect(rig.host.split(rig.range, near: [2]))
        _ = rig.turns()
        #expect(rig.host.metrics.splits == 1)
        rig.hear(.snapshotReady) {
            CoveredEntries(range: rig.range, index: 99, term: 1).encode(into: &$0)
        }
        _ = rig.turns()
        #expect(rig.logPort.checkpoints == 1 && rig.logPort.installs == 0)
        rig.host.completeCheckpoint()
        _ = rig.turns()
        #expect(rig.logPort.installs == 1)
        // The replacement replica takes over the accounting of the old replica's tenant usage.
        #expect(rig.machine.usageReturns == 0)
        var state = AppliedState(try #require(rig.host.ranges.first { $0.id == rig.range }))
        state.logIndex = 99
        rig.host.completeInstall(rig.range, state)
        rig.host.completeLoad(StateRows(bytes: [], count: 0, next: nil))
        #expect(rig.host.metrics.installs == 1 && rig.machine.usageReturns == 1)
    }

    /// The snapshot may hold the node's own fence, and then no lease follows that would send it.
    @Test("an installed node registry is sent to the loops at once")
    func installedRegistry() throws {
        let rig = Rig()
        let loop = WorkerAddress(node: NodeID(1), worker: WorkerIndex(1))
        rig.host.makeMachine = { _ in NodeRegistryMachine(loops: [loop]) }
        rig.hear(.snapshotReady) {
            CoveredEntries(range: rig.range, index: 99, term: 1).encode(into: &$0)
        }
        _ = rig.turns()
        rig.host.completeCheckpoint()
        _ = rig.turns()
        var state = AppliedState(try #require(rig.host.ranges.first))
        state.logIndex = 99
        rig.host.completeInstall(rig.range, state)
        rig.host.completeLoad(StateRows(bytes: [], count: 0, next: nil))
        var kinds: [MessageKind] = []
        for block in rig.sendBuffer.blocks where block.address == loop {
            _ = SendBuffer.forEachFrame(in: block.bytes.bytes) { kind, _ in kinds.append(kind) }
        }
        #expect(kinds == [.nodeRegistry])
    }

    @Test("a snapshot that arrives during the old replica's removal is installed afterwards")
    func replacesBehindARemoval() {
        let rig = Rig()
        let removal = { (kind: MessageKind) in rig.hear(kind) { $0.append(rangeID: rig.range) } }
        removal(.replicaRemoved)
        _ = rig.turns()
        removal(.replicaForgotten)
        rig.hear(.snapshotReady) {
            CoveredEntries(range: rig.range, index: 99, term: 1).encode(into: &$0)
        }
        _ = rig.turns()
        rig.host.completeRemoval(rig.range)
        #expect(rig.host.metrics.removals == 1 && rig.logPort.installs == 0)
        _ = rig.turns()
        #expect(rig.logPort.installs == 1)
    }

    @Test("a requested checkpoint completes even though the range keeps changing")
    func askedFor() {
        let rig = Rig()
        _ = rig.propose()
        let last = rig.host.requestCheckpoint()
        for _ in 0..<3 { _ = rig.propose() }
        #expect(rig.host.metrics.checkpoints < last)
        rig.host.completeCheckpoint()
        #expect(rig.host.metrics.checkpoints == last && !rig.host.isCovered)
        // A checkpoint that has already started does not contain the latest changes.
        rig.host.requestCheckpoint()
        _ = rig.propose()
        #expect(rig.host.requestCheckpoint() == last + 2)
    }
}
