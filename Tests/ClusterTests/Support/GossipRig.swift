import Base
import Cluster
import EventLoops

/// Real nodes on the loopback interface, each with its own loop. The test's thread runs all the
/// loops. Sockets and name resolution are real, and the intervals are a tenth of the usual ones.
/// Nothing sleeps: `run` runs turns until a condition holds.
final class GossipRig {
    final class Node {
        let loop: EventLoop
        let handler: GossipLoop
        let eventLog: EventLog
        var gossip: Gossip { handler.gossip }
        var isRunning = true

        init(_ loop: EventLoop, _ handler: GossipLoop, _ eventLog: EventLog) {
            self.loop = loop
            self.handler = handler
            self.eventLog = eventLog
        }

        var port: UInt16 { gossip.address.port }
        var present: Int { gossip.members.filter(\.state.isPresent).count }
    }

    /// The membership events that a node has reported.
    final class EventLog {
        var events: [MembershipEvent] = []

        var warnings: [MembershipWarning] {
            events.compactMap { event in
                if case .warning(let warning) = event { return warning }
                return nil
            }
        }
    }

    let poller: PollerKind
    private(set) var nodes: [Node] = []

    init(_ poller: PollerKind) { self.poller = poller }

    deinit { for node in nodes where node.isRunning { end(node) } }

    static func options(_ id: UInt64, epoch: UInt64 = 1) -> GossipOptions {
        var options = GossipOptions(
            node: NodeID(id), epoch: LivenessEpoch(epoch), cluster: ClusterID(high: 3, low: 4),
            listen: PeerAddress(.v4Loopback, port: 0))
        options.membership.tick = .milliseconds(10)
        options.membership.probeTimeout = .milliseconds(50)
        options.membership.probeInterval = .milliseconds(100)
        options.membership.gossipInterval = .milliseconds(20)
        options.membership.seedInterval = .milliseconds(100)
        options.membership.healInterval = .milliseconds(100)
        options.membership.leaveTime = .milliseconds(100)
        return options
    }

    func start(_ options: GossipOptions) throws -> Node {
        let fabric = try MailFabric(workers: 1, ringCapacity: 16)
        var loopOptions = LoopOptions(poller: poller, workers: 1)
        loopOptions.connectionsMax = 1_000
        let loop = try EventLoop(
            worker: WorkerIndex(0), fabric: fabric, options: loopOptions, poller: poller,
            listeners: [])
        let eventLog = EventLog()
        let gossip = try Gossip(on: loop, options) { eventLog.events.append($0) }
        let handler = GossipLoop(gossip, on: loop)
        loop.attach(handler)
        let node = Node(loop, handler, eventLog)
        nodes.append(node)
        return node
    }

    /// Stops a node as if it had been killed, without announcing that it leaves.
    func end(_ node: Node) {
        node.isRunning = false
        node.gossip.close()
        node.loop.shutDown()
    }

    @discardableResult
    func run(turns: Int = 60_000, until condition: () -> Bool) -> Bool {
        for _ in 0..<turns {
            if condition() { return true }
            for node in nodes where node.isRunning {
                node.loop.turn(waitingAtMost: .microseconds(200))
            }
        }
        return condition()
    }
}

extension PollerKind {
    /// The pollers on which every socket test runs.
    static var backends: [PollerKind] { [.epoll, .uring] }
}
