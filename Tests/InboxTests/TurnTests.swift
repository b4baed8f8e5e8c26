import Base
import Inbox
import KV
import Testing

/// Checks how much work an inbox range does in one turn of its loop.
struct TurnTests {
    @Test("messages to thousands of sessions each are applied over several turns")
    func manyReceivers() throws {
        let sessions = InboxHarness()
        var receivers: [InsertCommand.Receiver] = []
        for number in 0..<InboxLimits.receiversPerCommandMax {
            var client = TestClient("client-\(number)", token: UInt64(number + 1))
            try client.connect(sessions)
            receivers.append(client.receiver())
        }
        let address = InboxHarness.home
        let range = RangeDescriptor(
            id: RangeID(store: .inbox, number: 1), bounds: .all, leader: address,
            voters: [address.node])
        let host = RangeHost(
            address: address, workers: 1, sendBuffer: SendBuffer(), map: RangeMap([range]), seed: 1)
        host.add(range, machine: sessions.machine)
        let message = InsertCommand.Message(record: [1], source: nil, receivers: receivers)
        let command = InboxCommand.insert(
            InsertCommand(tenant: InboxHarness.tenant, messages: [message])
        ).encoded
        for number in 1...12 as ClosedRange<UInt64> {
            propose(command, number: number, to: host, range)
        }
        var perTurn: [UInt64] = []
        var done: UInt64 = 0
        repeat {
            _ = host.turn(now: Instant(nanoseconds: 1), wallTime: WallTime(milliseconds: 1))
            perTurn.append(host.metrics.commands - done)
            done = host.metrics.commands
        } while done < 12 && perTurn.count < 20
        #expect(done == 12)
        let most =
            RangeLimits.appliedPerTurn * RangeLimits.changesPerCommand / receivers.count
        #expect(perTurn.allSatisfy { $0 <= most }, "\(perTurn)")
    }

    private func propose(
        _ command: [UInt8], number: UInt64, to host: RangeHost, _ range: RangeDescriptor
    ) {
        var frame = ByteWriter()
        CommandEnvelope(
            range: range.id, boundaryVersion: 1,
            lane: LaneID(node: NodeID(1), epoch: LivenessEpoch(1), worker: WorkerIndex(1)),
            number: number, time: .zero, count: 1
        ).encode(into: &frame)
        let key: [UInt8] = [0, 0]
        frame.append(lengthPrefixed32: key.span.bytes)
        frame.append(lengthPrefixed32: command.span.bytes)
        let sender = WorkerAddress(node: NodeID(1), worker: WorkerIndex(1))
        frame.withSpan {
            host.receive(.proposal, $0, from: sender, now: Instant(nanoseconds: 1))
        }
    }
}
