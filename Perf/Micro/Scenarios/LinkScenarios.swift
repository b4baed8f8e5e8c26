import Base
import Cluster

/// Benchmarks of links between the loops of two nodes. They use no sockets, so they measure only
/// the user-space cost.
enum LinkScenarios {
    static let all: [Scenario] = [
        Scenario(
            name: "link-block", what: "a block of 200 bytes sent, received and confirmed",
            make: { exchange(bytes: 200) }),
        Scenario(
            name: "link-block-16k", what: "the same with 16 KiB", count: 2_000,
            make: { exchange(bytes: 16_384) }),
    ]

    /// One end of a connection that never fails. Written bytes accumulate in `output`.
    private final class Wire: LinkPort {
        static let key = LinkKey(1)
        var output = ByteWriter(capacity: 1 << 16)
        var slot: Int32 = -1
        var sum: UInt64 = 0

        /// Whether this side opens the connection and sends on it.
        var dials = false

        func dial(_ node: NodeID) -> LinkKey? { dials ? Self.key : nil }
        func close(_ connection: LinkKey, afterFlush: Bool) {}
        func slot(of connection: LinkKey) -> Int32 { slot }
        func setSlot(_ connection: LinkKey, _ slot: Int32) { self.slot = slot }
        func setInputLimit(_ connection: LinkKey, _ count: Int) {}
        func pauseReading(_ connection: LinkKey) {}
        func resumeReading(_ connection: LinkKey) {}
        func takesOutput(_ connection: LinkKey) -> Bool { true }
        func append(_ connection: LinkKey, _ bytes: UnsafeRawBufferPointer) {
            output.append(bytes)
        }
        func appendShared(_ connection: LinkKey, _ block: SharedBlock, _ part: Range<Int>) {
            output.append(UnsafeRawBufferPointer(rebasing: block.bytes[part]))
        }
        func hasLoop(_ worker: WorkerIndex) -> Bool { true }
        func mail(
            _ head: UnsafeRawBufferPointer, _ body: UnsafeRawBufferPointer, to: WorkerIndex
        ) {}
        func mailBacklog(to worker: WorkerIndex) -> Int { 0 }
        func deliver(_ block: UnsafeRawBufferPointer, from address: WorkerAddress) {
            sum &+= UInt64(block.count)
        }
        func report(_ event: LinkEvent) {}
    }

    private final class Side {
        let wire = Wire()
        let machine: LinkMachine<Wire>
        let address: WorkerAddress

        init(_ node: UInt64) {
            address = WorkerAddress(node: NodeID(node), worker: WorkerIndex(0))
            var options = LinkOptions()
            options.confirmTime = .milliseconds(1)
            machine = LinkMachine(
                LinkIdentity(
                    address: address, incarnation: LivenessEpoch(1),
                    cluster: ClusterID(high: 1, low: 1)
                ),
                port: wire, options: options, seed: node, now: Instant(nanoseconds: 1))
        }

        /// Reads what the other side has written.
        func read(_ other: Side) {
            if other.wire.output.isEmpty { return }
            _ = machine.received(wire.slot, other.wire.output.bytes)
            other.wire.output.removeAll()
        }
    }

    /// Runs one turn on each side for every block, 0.1 ms apart.
    private static func exchange(bytes: Int) -> (Int) -> UInt64 {
        let (near, far) = (Side(1), Side(2))
        far.machine.setPeer(near.address.node)
        near.machine.setPeer(far.address.node)
        near.wire.dials = true
        near.machine.endTurn()
        near.machine.connected(near.wire.slot)
        far.machine.accepted(Wire.key)
        // One mail frame.
        var writer = ByteWriter(capacity: bytes)
        writer.append(bigEndian: UInt32(bytes - 4))
        writer.append([UInt8](repeating: 7, count: bytes - 4))
        let block = writer.array
        return { count in
            for _ in 0..<count {
                let now = near.machine.now + .microseconds(100)
                (near.machine.now, far.machine.now) = (now, now)
                let result = block.withUnsafeBytes {
                    near.machine.send($0, to: far.address, .reliable)
                }
                if result != .taken { Output.fail("not sent: \(result)") }
                near.machine.endTurn()
                far.read(near)
                far.machine.endTurn()
                near.read(far)
            }
            return far.wire.sum
        }
    }
}
