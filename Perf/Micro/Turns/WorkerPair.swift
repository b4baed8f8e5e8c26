import Base
import Broker
import KV
import NodeRuntime
import Policy

/// The workers of two nodes on one thread, with a simulated clock. `front` has the clients and no
/// replica. `store` leads all ranges, in memory and without Raft.
final class WorkerPair {
    /// One worker, and the mail that waits for it.
    final class Side {
        let worker: Worker
        let port: SocketlessPort
        var isAlive = true
        fileprivate var mail: [(bytes: [UInt8], sender: WorkerAddress)] = []

        fileprivate init(_ makeWorker: (SocketlessPort) -> Worker) {
            port = SocketlessPort()
            worker = makeWorker(port)
        }

        /// Accepts a connection. Slots are assigned in order until one has closed.
        func accept(_ slot: Int) {
            let peer = PeerName(address: .v4Loopback, port: 1, listener: "", tenant: nil)
            let key = ConnectionKey(UInt64(slot + 1))
            guard worker.accepted(key, listener: 0, peer: peer) == slot else {
                Output.fail("connection \(slot) was refused")
            }
        }

        func receive(_ slot: Int, _ encode: (inout ByteWriter) -> Void) {
            var writer = ByteWriter(capacity: 128)
            encode(&writer)
            var bytes = writer.array
            let consumed = bytes.withUnsafeMutableBytes { worker.receive(Int32(slot), $0) }
            if consumed < bytes.count { Output.fail("connection \(slot) was not read") }
        }
    }

    private static let turnLength = Duration.microseconds(100)
    /// The simulated time after which a wait fails.
    private static let patience = Duration.seconds(1_000)

    let front: Side
    let store: Side
    let tenants: TenantStore
    let meter: TurnMeter
    private(set) var now = Instant(nanoseconds: 1_000_000_000)
    /// Whether the last step left no mail and no work.
    private(set) var isIdle = true

    init(_ meter: TurnMeter) {
        self.meter = meter
        var node = NodeOptions()
        node.balancer = nil
        tenants = node.tenants
        let (now, wallTime) = (now, Self.wallTime(at: now))
        store = Side { node.makeWorker(port: $0, index: WorkerIndex(0), now: now, wallTime) }
        let address = WorkerAddress(node: NodeID(2), worker: WorkerIndex(0))
        let (map, sendBuffer) = (store.worker.client.map, SendBuffer())
        sendBuffer.versions = store.worker.sendBuffer.versions
        let options = WorkerOptions(
            address: address, epoch: node.epoch, seed: 2, tenants: node.tenants,
            accounts: TenantAccountTable(), wantedEvents: EventMask(), limits: NodeLimitStore(),
            load: NodeLoad())
        let parts = WorkerParts(
            now: now, wallTime: wallTime, sendBuffer: sendBuffer,
            client: RangeClient(address: address, epoch: node.epoch, map: map, seed: 2),
            host: RangeHost(
                address: address, workers: 1, sendBuffer: sendBuffer, map: map, seed: 2),
            usage: UsageLedger())
        front = Side { Worker(port: $0, options: options, parts: parts) }
    }

    private static func wallTime(at now: Instant) -> WallTime {
        WallTime(milliseconds: 1_700_000_000_000 + now.nanoseconds / 1_000_000)
    }

    /// Runs one turn of each worker. `input` is part of the turn of `side`.
    func step(on side: Side? = nil, _ input: () -> Void = {}) {
        now = now + Self.turnLength
        isIdle = true
        for one in [front, store] where one.isAlive {
            meter.measure {
                one.worker.beginTurn(now: now, wallTime: Self.wallTime(at: now))
                for (bytes, sender) in exchange(&one.mail, with: []) {
                    bytes.withUnsafeBytes { one.worker.mail($0, from: sender) }
                }
                for key in exchange(&one.port.closing, with: []) {
                    one.worker.closed(Int32(key.rawValue - 1), .byUs)
                }
                if one === side { input() }
                if one.worker.endTurn() || !one.port.closing.isEmpty { isIdle = false }
            }
            carryMail(of: one.worker)
        }
    }

    private func carryMail(of worker: Worker) {
        for block in worker.sendBuffer.blocks where !block.bytes.isEmpty {
            let receiver = block.address == front.worker.address ? front : store
            if receiver.isAlive { receiver.mail.append((block.bytes.array, worker.address)) }
            block.empty()
            isIdle = false
        }
        worker.sendBuffer.settled()
    }

    /// Runs turns until `condition` holds. Idle workers sleep until their next deadline.
    func run(until condition: () -> Bool) {
        let end = now + Self.patience
        while !condition() {
            guard now < end else { Output.fail("the phase '\(meter.phase)' did not finish") }
            if isIdle {
                let deadlines = [front, store].filter(\.isAlive).map(\.worker.nextDeadline)
                now = max(now, deadlines.reduce(now + .seconds(1), min))
            }
            step()
        }
    }

    func run(for span: Duration) {
        let end = now + span
        run { now >= end && isIdle }
    }
}
