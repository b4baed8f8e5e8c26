import Base
import KV
import RangeSimulation

/// The workers of one node, each with a range client and a range host, connected through their send
/// buffers. Frames sent in one turn arrive in the next. Runs on one thread in virtual time, at one
/// millisecond per turn.
final class RangeNet {
    final class Worker {
        let address: WorkerAddress
        let sendBuffer = SendBuffer()
        let client: RangeClient
        let host: RangeHost
        let completions = CompletionList()
        var inbox: [(from: WorkerAddress, bytes: [UInt8])] = []

        init(
            address: WorkerAddress, workers: Int, map: RangeMap, epoch: UInt64, seed: UInt64,
            fault: FaultKnob?
        ) {
            self.address = address
            client = RangeClient(
                address: address, epoch: LivenessEpoch(epoch), map: map, seed: seed)
            host = RangeHost(
                address: address, workers: workers, sendBuffer: sendBuffer, map: map,
                seed: seed &+ 1,
                fault: fault)
        }
    }

    var workers: [Worker] = []
    var now = Instant(nanoseconds: 1_000_000_000)
    var wallTime = WallTime(milliseconds: 1_000_000)
    /// True if no frame is in flight and no host has work left.
    private var isIdle = false

    init(
        workers count: Int, ranges: Int, store: StoreKind = .inbox, seed: UInt64 = 1,
        faultPercent: Int = 0, splitsMax: Int = 0
    ) {
        let node = NodeID(7)
        let list = RangeMap.initialRanges(
            store: store, count: ranges, node: node, workers: count)
        for index in 0..<count {
            let salt = seed &* 1000 &+ UInt64(index)
            let fault =
                faultPercent == 0
                ? nil : FaultKnob(percent: faultPercent, splitsMax: splitsMax, seed: salt)
            workers.append(
                Worker(
                    address: WorkerAddress(node: node, worker: WorkerIndex(UInt16(index))),
                    workers: count,
                    map: RangeMap(list), epoch: 1, seed: salt, fault: fault))
        }
        for descriptor in list {
            guard let leader = descriptor.leader else { continue }
            workers[Int(leader.worker.rawValue)].host.add(
                descriptor, machine: JournalMachine())
        }
    }

    /// Runs one turn of every worker. Completions accumulate in each worker's list.
    func turn() {
        advance()
        for worker in workers { receive(worker) }
        for worker in workers {
            if worker.client.nextDeadline <= now {
                worker.client.tick(now: now, completions: worker.completions)
            }
            if worker.host.turn(now: now, wallTime: wallTime) { isIdle = false }
            worker.client.flush(worker.sendBuffer, now: now)
        }
        for worker in workers { carry(worker) }
    }

    /// Advances time by one millisecond, or to the next deadline if the workers are idle.
    private func advance() {
        var next = now + .milliseconds(1)
        if isIdle {
            let deadlines = workers.map {
                min($0.client.nextDeadline, $0.host.nextDeadline(now: now, steadyTime: wallTime))
            }
            let earliest = deadlines.min() ?? next
            if earliest != .distantFuture { next = max(next, earliest) }
        }
        let step = next.nanoseconds - now.nanoseconds
        wallTime.milliseconds += (step + 999_999) / 1_000_000
        now = next
        isIdle = true
    }

    private func receive(_ worker: Worker) {
        let mail = worker.inbox
        worker.inbox = []
        for (from, bytes) in mail {
            bytes.withUnsafeBytes { block in
                let isWhole = SendBuffer.forEachFrame(in: block) { kind, body in
                    // Range map updates go to both the client and the host. The host uses the map
                    // to forward messages.
                    if kind == .proposalResponse || kind == .queryResponse || kind == .rangeMap {
                        worker.client.receive(
                            kind, body, from: from, now: now, completions: worker.completions)
                    }
                    if kind != .proposalResponse, kind != .queryResponse {
                        worker.host.receive(kind, body, from: from, now: now)
                    }
                }
                precondition(isWhole, "malformed block of frames")
            }
        }
    }

    private func carry(_ worker: Worker) {
        for block in worker.sendBuffer.blocks where !block.bytes.isEmpty {
            workers[Int(block.address.worker.rawValue)].inbox.append(
                (worker.address, block.bytes.array))
            isIdle = false
            block.bytes.removeAll()
        }
    }

    /// Runs turns until `condition` holds. Returns false if it does not hold within `limit` turns.
    func run(_ limit: Int = 10_000, until condition: () -> Bool) -> Bool {
        for _ in 0..<limit {
            if condition() { return true }
            turn()
        }
        return condition()
    }

    /// Removes and returns a worker's completions.
    func take(_ worker: Int) -> [(token: UInt64, status: CompletionStatus, bytes: [UInt8])] {
        var taken: [(UInt64, CompletionStatus, [UInt8])] = []
        let list = workers[worker].completions
        list.forEach { taken.append(($0.token, $0.status, $1.array)) }
        list.removeAll()
        return taken
    }

    /// All journal lists, as stored in the engines.
    var stored: [[UInt8]: [UInt64]] {
        var all: [[UInt8]: [UInt64]] = [:]
        for worker in workers {
            worker.host.engine(of: .inbox).scan(.all) { key, value in
                if JournalMachine.Timer(row: key.array) != nil { return true }
                var reader = ByteReader(value)
                while let number = try? reader.readUInt64(value) {
                    all[key.array, default: []].append(number)
                }
                return true
            }
        }
        return all
    }

    func key(_ tenant: String, _ id: String) -> [UInt8] {
        var writer = ByteWriter()
        let bucket = KeySchema.bucket(tenant: Array(tenant.utf8), id: Array(id.utf8))
        writer.append(bigEndian: bucket)
        writer.append(keyString: Array(tenant.utf8))
        writer.append(keyString: Array(id.utf8))
        return writer.array
    }
}
