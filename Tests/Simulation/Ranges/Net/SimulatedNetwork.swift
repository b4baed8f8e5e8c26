import Base
import KV

/// The network between the nodes: the frames in flight and their faults.
///
/// ```
///   worker to worker:        one ordered stream per pair; a partition drops its frames
///   consensus to consensus:  independent messages: delayed, duplicated, lost or reordered
/// ```
/// Time advances in steps of one millisecond. Deterministic for a given seed.
final class SimulatedNetwork {
    struct Flight {
        var from: WorkerAddress
        var to: WorkerAddress
        var bytes: [UInt8]
    }

    private struct Pair: Hashable {
        var from: WorkerAddress
        var to: WorkerAddress
    }

    private var flights: [Int: [Flight]] = [:]
    /// The step in which the last frame of each stream arrives.
    private var lastArrival: [Pair: Int] = [:]
    /// The blocked directions, as (receiver, sender) pairs.
    private var partitions: Set<[NodeID]> = []
    private var random: SeededRandom
    /// The loss and duplication rates of Raft messages, in percent.
    var lossPercent = 0
    var repeatPercent = 0
    var delayMax = 3
    private(set) var lostCount = 0
    private(set) var repeatedCount = 0
    /// The number of frames that were dropped by a partition.
    private(set) var cutCount = 0

    init(seed: UInt64) { random = SeededRandom(seed: seed) }

    func part(_ receiver: NodeID, from sender: NodeID) { partitions.insert([receiver, sender]) }
    func join(_ receiver: NodeID, with sender: NodeID) { partitions.remove([receiver, sender]) }
    func joinAll() { partitions = [] }

    func isPartitioned(_ receiver: NodeID, from sender: NodeID) -> Bool {
        partitions.contains([receiver, sender])
    }

    private func isCut(_ from: WorkerAddress, _ to: WorkerAddress) -> Bool {
        isPartitioned(to.node, from: from.node)
    }

    /// Sends a loop's block of frames to a worker address on another node.
    func send(_ block: borrowing ByteWriter, from: WorkerAddress, to: WorkerAddress, at step: Int) {
        guard to.worker == .consensus else {
            return sendStream(Flight(from: from, to: to, bytes: block.array), step)
        }
        let isWhole = SendBuffer.forEachFrame(in: block.bytes) { kind, body in
            var frame = ByteWriter()
            frame.append(bigEndian: UInt32(body.byteCount + 1))
            frame.append(kind.rawValue)
            frame.append(body)
            sendMessage(Flight(from: from, to: to, bytes: frame.array), step)
        }
        precondition(isWhole, "a mail block is corrupt")
    }

    private func sendStream(_ flight: Flight, _ step: Int) {
        let pair = Pair(from: flight.from, to: flight.to)
        let arrival = max(step + 1 + random.below(delayMax), lastArrival[pair] ?? 0)
        lastArrival[pair] = arrival
        flights[arrival, default: []].append(flight)
    }

    private func sendMessage(_ flight: Flight, _ step: Int) {
        if random.chance(percent: lossPercent) {
            lostCount += 1
            return
        }
        flights[step + 1 + random.below(delayMax), default: []].append(flight)
        if random.chance(percent: repeatPercent) {
            repeatedCount += 1
            flights[step + 1 + random.below(delayMax * 10), default: []].append(flight)
        }
    }

    /// Removes and returns the frames that arrive in this step.
    func arrivals(at step: Int) -> [Flight] {
        guard let arrived = flights.removeValue(forKey: step) else { return [] }
        return arrived.filter { flight in
            if !isCut(flight.from, flight.to) { return true }
            cutCount += 1
            return false
        }
    }
}
