import Base
import Cluster
import EventLoops
import TestKit
import Testing

@Suite("Links between two groups of loops")
struct LinkGroupTests {
    static let count = 3000
    static let loops = 3

    /// Opens the latch when every loop of both groups has sent and received all blocks.
    final class Finish: Sendable {
        private let open = Guarded(2 * LinkGroupTests.loops)
        let faults = Guarded<[String]>([])
        let latch = Latch()

        func pass() {
            let left = open.withLock { left -> Int in
                left -= 1
                return left
            }
            if left == 0 { latch.open() }
        }
    }

    /// Sends numbered blocks to every loop of the other node, as fast as the links accept them, and
    /// counts the blocks received from that node.
    final class BlockExchanger: LoopHandler, LinkOwner {
        unowned let loop: EventLoop
        private let node: UInt64
        private let finish: Finish
        private var links: LinkEndpoint!
        private var sent = [0, 0, 0]
        private var got: [WorkerAddress: Int] = [:]
        private var isDone = false

        init(_ loop: EventLoop, node: UInt64, finish: Finish) {
            self.loop = loop
            self.node = node
            self.finish = finish
        }

        func started(_ loop: EventLoop) {
            var options = LinkOptions()
            options.blockBytesMax = 100_000
            options.unconfirmedMax = 300_000
            links = LinkEndpoint(
                loop: loop, owner: self, node: NodeID(node), incarnation: LivenessEpoch(1),
                cluster: ClusterID(high: 1, low: 1), framing: LinkMailFraming(kind: 60),
                options: options)
        }

        func linkReceived(_ block: UnsafeRawBufferPointer, from address: WorkerAddress) {
            let number = Int(block.loadUnaligned(fromByteOffset: 5, as: UInt32.self))
            let isNext = number == got[address, default: 0]
            if !isNext { finish.faults.withLock { $0.append("\(number) from \(address)") } }
            got[address] = number + 1
        }

        func linkEvent(_ event: LinkEvent) {}

        /// Mail from outside the group carries the other node's port.
        func mail(_ bytes: UnsafeRawBufferPointer, from worker: WorkerIndex) {
            guard worker == .outside else { return links.takeMail(bytes) { _ in } }
            let port = UInt16(bytes[0]) << 8 | UInt16(bytes[1])
            links.setPeer(NodeID(3 - node), at: .ip(PeerAddress(.v4Loopback, port: port)))
        }

        func turnEnding() {
            for target in 0..<LinkGroupTests.loops { send(to: target) }
            links.endTurn()
            let total = LinkGroupTests.count
            if !isDone, sent == [total, total, total], links.backlog == 0,
                got.count == LinkGroupTests.loops, got.values.allSatisfy({ $0 == total })
            {
                isDone = true
                finish.pass()
            }
        }

        private func send(to target: Int) {
            let worker = target == 2 ? WorkerIndex.consensus : WorkerIndex(UInt16(target))
            let address = WorkerAddress(node: NodeID(3 - node), worker: worker)
            while sent[target] < LinkGroupTests.count {
                let size = 4 + sent[target] * 7 % 900
                var block = [UInt8](repeating: 1, count: 5 + size)
                block.withUnsafeMutableBytes {
                    $0.storeBytes(of: UInt32(1 + size).bigEndian, as: UInt32.self)
                    $0.storeBytes(
                        of: UInt32(sent[target]), toByteOffset: 5, as: UInt32.self)
                }
                let result = block.withUnsafeBytes { links.send($0, to: address, .reliable) }
                guard result == .taken else { return }
                sent[target] += 1
            }
        }

        func accepted(
            _ connection: ConnectionID, listener: Int, peer: PeerAddress, local: PeerAddress
        ) { links.accepted(connection) }
        func connected(_ connection: ConnectionID) { links.connected(connection) }
        func connectFailed(_ connection: ConnectionID, _ failure: ConnectFailure) {
            links.connectFailed(connection, failure)
        }
        func received(
            _ connection: ConnectionID, bytes: UnsafeMutableRawBufferPointer
        ) -> Int { links.received(connection, bytes) }
        func closed(_ connection: ConnectionID, reason: CloseReason) {
            links.closed(connection, reason)
        }
        func outputDrained(_ connection: ConnectionID) { links.outputDrained(connection) }
        func fired(_ token: UInt64) { links.fired() }
        func draining() {}
    }

    @Test(
        "all loops exchange blocks with all others, each on its own thread",
        arguments: PollerKind.backends)
    func threads(poller: PollerKind) throws {
        var options = LoopOptions(poller: poller, workers: 2)
        options.hasClusterLoop = true
        options.mailRingCapacity = 4
        let finish = Finish()
        let listener = ListenerOptions(address: .ip(PeerAddress(.v4Loopback, port: 0)))
        let groups = try (1...2).map { node in
            try LoopGroup(options: options, listeners: [listener]) {
                BlockExchanger($0, node: UInt64(node), finish: finish)
            }
        }
        for (index, group) in groups.enumerated() {
            guard case .ip(let other) = groups[1 - index].addresses[0] else { continue }
            for handle in group.handles {
                #expect(handle.post([UInt8(other.port >> 8), UInt8(other.port & 255)]))
            }
        }
        finish.latch.wait()
        for group in groups { group.stop() }
        for group in groups { group.join() }
        #expect(finish.faults.withLock { $0 } == [])
    }
}
