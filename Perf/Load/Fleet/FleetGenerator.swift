import Base
import EventLoops
import Glibc
import MQTT

/// One generator process of a fleet. It follows the stage in the plan's file, paces its clients and
/// writes its counts. It ends with the process that started it.
package final class FleetGenerator: LoopHandler {
    /// The tokens of the clients' timers are their indices.
    private static let exchangeToken = UInt64.max
    private static let paceToken = UInt64.max - 1
    private static let exchangeInterval = Duration.milliseconds(500)
    private static let paceInterval = Duration.milliseconds(20)
    /// The connections opened, and the attempts to publish, in one turn.
    private static let startsPerTurn = 256

    private unowned let loop: EventLoop
    private let directory: FleetDirectory
    private let number: Int
    private let parent = getppid()
    private let clients: FleetClients
    private var plan: FleetPlan
    private var stageBegan = Instant.zero
    private var opened = 0

    /// Runs the generator with this number of the fleet in a directory.
    package static func run(_ number: Int, in path: String) throws {
        let directory = FleetDirectory(path: path)
        guard let plan = directory.read("plan", as: FleetPlan.self),
            number >= 0, number < plan.generators
        else { throw ScenarioError("\(path) has no plan for generator \(number)") }
        _ = DescriptorLimit.raise()
        var options = LoopOptions(poller: .epoll)
        options.pinsThreads = false
        try LoopGroup(options: options, listeners: []) {
            FleetGenerator(number, plan, directory, $0)
        }.join()
    }

    private init(_ number: Int, _ plan: FleetPlan, _ directory: FleetDirectory, _ loop: EventLoop) {
        self.number = number
        self.plan = plan
        self.directory = directory
        self.loop = loop
        clients = FleetClients(plan, generator: number, loop)
    }

    package func started(_ loop: EventLoop) {
        exchange()
        pace()
    }

    package func fired(_ token: UInt64) {
        if token == Self.exchangeToken { return exchange() }
        if token == Self.paceToken { return pace() }
        clients.timerFired(Int(token))
    }

    private func exchange() {
        if let stage = directory.read("plan", as: FleetPlan.self)?.stage, stage != plan.stage {
            (plan.stage, stageBegan) = (stage, loop.now)
        }
        var counts = clients.ledger.counts
        counts[.settling] = plan.stage == .settling ? 1 : 0
        guard getppid() == parent, (try? directory.write(counts, to: "counts-\(number)")) != nil
        else { return loop.stop() }
        _ = loop.schedule(at: loop.now + Self.exchangeInterval, token: Self.exchangeToken)
    }

    private func pace() {
        var isBehind = false
        switch plan.stage {
        case .waiting, .settling: break
        case .connecting:
            let wanted = min(clients.count, plan.connectRate == 0 ? .max : due(plan.connectRate))
            for _ in 0..<min(wanted - opened, Self.startsPerTurn) {
                clients.open(opened)
                opened += 1
            }
            isBehind = opened < wanted
        case .publishing:
            var left = due(plan.messageRate) - clients.ledger.counts[.published]
            for _ in 0..<Self.startsPerTurn where left > 0 && clients.publish() { left -= 1 }
            isBehind = left > 0
        }
        let pause = isBehind ? .microseconds(1) : Self.paceInterval
        _ = loop.schedule(at: loop.now + pause, token: Self.paceToken)
    }

    /// This generator's share of what a total rate amounts to in the stage so far.
    private func due(_ rate: Int) -> Int {
        let seconds = Double(loop.now.nanoseconds(since: stageBegan)) / 1e9
        return Int(seconds * Double(rate) / Double(plan.generators))
    }

    package func connected(_ connection: ConnectionID) { clients.connected(index(connection)) }

    package func connectFailed(_ connection: ConnectionID, _ failure: ConnectFailure) {
        clients.ended(index(connection), "\(failure)", isNodeGone: failure == .refused)
    }

    package func closed(_ connection: ConnectionID, reason: CloseReason) {
        clients.ended(index(connection), "connection lost")
    }

    package func received(_ connection: ConnectionID, bytes: UnsafeMutableRawBufferPointer) -> Int {
        let span = RawSpan(_unsafeBytes: UnsafeRawBufferPointer(bytes))
        var offset = 0
        do throws(DecodeFault) {
            while true {
                switch FixedHeader.decode(span, offset: offset, maximumPacketSize: .max) {
                case .needMore: return offset
                case .fault(let fault): throw fault
                case .frame(let header):
                    try clients.handle(header, span, index(connection))
                    offset += header.totalSize
                }
            }
        } catch {
            clients.close(index(connection), "an invalid packet: \(error)")
            return bytes.count
        }
    }

    private func index(_ connection: ConnectionID) -> Int { Int(loop.slot(of: connection)) }

    package func accepted(_: ConnectionID, listener: Int, peer: PeerAddress, local: PeerAddress) {}
    package func outputDrained(_: ConnectionID) {}
    package func mail(_: UnsafeRawBufferPointer, from _: WorkerIndex) {}
    package func turnEnding() {}
    package func draining() {}
}
