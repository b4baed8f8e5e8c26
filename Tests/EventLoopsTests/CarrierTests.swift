import Base
import EventLoops
import TestKit
import Testing

@Suite("One thread carries the loops")
struct CarrierTests {
    /// What the loops of a group have seen.
    private struct Report {
        var echoesWhileCarried = 0
        var changes: UInt64 = 0
        var isCarried = false
        var timers = 0
        var acceptors: Set<WorkerIndex> = []
    }

    /// Echoes its clients' bytes after they have passed every loop of the group as mail.
    private final class RelayHandler: LoopHandler {
        private unowned let loop: EventLoop
        private let report: Guarded<Report>

        init(_ loop: EventLoop, _ report: Guarded<Report>) {
            self.loop = loop
            self.report = report
        }

        func received(_ connection: ConnectionID, bytes: UnsafeMutableRawBufferPointer) -> Int {
            for byte in bytes { forward([connection.rawValue, UInt64(byte), 0]) }
            return bytes.count
        }

        /// A message is a connection, a byte, and the number of loops that it has passed.
        private func forward(_ message: [UInt64]) {
            let next = (Int(loop.worker.rawValue) + 1) % loop.options.loops
            [message[0], message[1], message[2] + 1].withUnsafeBytes {
                loop.appendMail($0, to: WorkerIndex(UInt16(next)))
            }
        }

        func mail(_ bytes: UnsafeRawBufferPointer, from worker: WorkerIndex) {
            guard worker != .outside else { return compute(for: .milliseconds(bytes[0])) }
            for start in stride(from: 0, to: bytes.count, by: 24) {
                let message = (0..<3).map {
                    bytes.loadUnaligned(fromByteOffset: start + 8 * $0, as: UInt64.self)
                }
                guard message[2] == loop.options.loops else {
                    forward(message)
                    continue
                }
                let connection = ConnectionID(rawValue: message[0])
                [UInt8(message[1])].withUnsafeBytes { loop.append(connection, $0) }
                if loop.isCarried { report.withLock { $0.echoesWhileCarried += 1 } }
            }
        }

        private func compute(for time: Duration) {
            let end = EventLoop.clock + time
            while EventLoop.clock < end {}
            _ = loop.schedule(at: end + .milliseconds(2), token: 0)
        }

        func fired(_ token: UInt64) { report.withLock { $0.timers += 1 } }

        func turnEnding() {
            guard loop.worker == WorkerIndex(0) else { return }
            let (changes, isCarried) = (loop.carrierChanges, loop.isCarried)
            report.withLock { ($0.changes, $0.isCarried) = (changes, isCarried) }
        }

        func started(_ loop: EventLoop) {}
        func accepted(
            _ connection: ConnectionID, listener: Int, peer: PeerAddress, local: PeerAddress
        ) {
            let worker = loop.worker
            report.withLock { _ = $0.acceptors.insert(worker) }
        }
        func closed(_ connection: ConnectionID, reason: CloseReason) {}
        func outputDrained(_ connection: ConnectionID) {}
        func draining() {}
    }

    private final class Group {
        let report = Guarded(Report())
        let loops: LoopGroup
        let clients: [LoopbackClient]

        init(_ mode: CarrierMode, _ poller: PollerKind, workers: Int, isClustered: Bool) throws {
            var options = LoopOptions(poller: poller, workers: workers)
            options.pinsThreads = false
            options.hasClusterLoop = true
            options.carrier = mode
            options.carriesClusterLoop = !isClustered
            let loops = try LoopGroup(options: options, listeners: [.loopback]) { [report] in
                RelayHandler($0, report)
            }
            self.loops = loops
            guard case .ip(let address) = loops.addresses[0] else { fatalError("no IP address") }
            clients = (0..<12).map { _ in LoopbackClient(port: address.port) }
        }

        deinit {
            loops.stop()
            loops.join()
        }

        /// Returns whether every client has got its bytes back in order.
        func echoes(_ bytes: [UInt8]) -> Bool {
            for byte in bytes { for client in clients { client.send([byte]) } }
            return clients.allSatisfy { client in
                Patience.waits {
                    client.read()
                    return client.received.count >= bytes.count
                } && client.take() == bytes
            }
        }
    }

    @Test(
        "loops that keep changing their thread lose and reorder nothing",
        arguments: PollerKind.backends, [(1, false), (4, false), (4, true)])
    func alternating(poller: PollerKind, shape: (workers: Int, isClustered: Bool)) throws {
        let group = try Group(
            .alternating, poller, workers: shape.workers, isClustered: shape.isClustered)
        var isWhole = true
        let hasChanged = Patience.waits {
            isWhole = isWhole && group.echoes(Array(1...20))
            return !isWhole
                || group.report.withLock { $0.changes > 40 && $0.echoesWhileCarried > 0 }
        }
        #expect(isWhole && hasChanged)
    }

    @Test(
        "idle loops are carried with their mail and timers, until one has a long turn",
        arguments: PollerKind.backends)
    func automatic(poller: PollerKind) throws {
        let group = try Group(.automatic, poller, workers: 3, isClustered: false)
        #expect(Patience.waits { group.report.withLock { $0.isCarried } })
        #expect(group.echoes([1, 2, 3]))
        for handle in group.loops.handles { #expect(handle.post([0])) }
        #expect(Patience.waits { group.report.withLock { $0.timers == 4 } })
        let isReleased = Patience.waits {
            _ = group.loops.handles[2].post([8])
            return group.report.withLock { $0.changes >= 2 }
        }
        #expect(isReleased && group.echoes([4, 5, 6]))
    }

    @Test("carried workers divide the connections of a Unix socket")
    func sharedListener() throws {
        let directory = try TemporaryDirectory("carrier")
        let address = ListenerAddress.unix(path: directory.file("socket"))
        var options = LoopOptions(poller: .epoll, workers: 3)
        options.pinsThreads = false
        options.carrier = .automatic
        let report = Guarded(Report())
        let group = try LoopGroup(options: options, listeners: [ListenerOptions(address: address)])
        {
            RelayHandler($0, report)
        }
        defer {
            group.stop()
            group.join()
        }
        #expect(Patience.waits { report.withLock { $0.isCarried } })
        let client = try LoopRig(.epoll, listeners: [])
        for _ in 0..<200 where report.withLock({ $0.acceptors.count < 3 }) {
            _ = client.loop.connect(to: address, ConnectOptions())
            client.loop.turn(waitingAtMost: .milliseconds(1))
            client.run(turns: 3) { false }
        }
        #expect(Patience.waits { report.withLock { $0.acceptors.count == 3 } })
    }
}
