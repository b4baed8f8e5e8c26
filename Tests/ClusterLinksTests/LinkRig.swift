import Base
import Cluster
import EventLoops
import TestKit

/// A loop handler that only runs links, and records the blocks and events that it receives.
final class LinkHandler: LoopHandler, LinkOwner {
    unowned var loop: EventLoop!
    private(set) var links: LinkEndpoint!
    private let node: LinkRig.Node
    var blocks: [(bytes: [UInt8], from: WorkerAddress)] = []
    var events: [LinkEvent] = []
    var otherMail: [[UInt8]] = []
    var onBlock: (UnsafeRawBufferPointer, WorkerAddress) -> Void = { _, _ in }

    init(_ node: LinkRig.Node) { self.node = node }

    func started(_ loop: EventLoop) {
        self.loop = loop
        links = LinkEndpoint(
            loop: loop, owner: self, node: node.id, incarnation: node.life, cluster: node.cluster,
            framing: LinkMailFraming(kind: 60), options: node.options, tls: node.tls)
    }

    func linkReceived(_ block: UnsafeRawBufferPointer, from address: WorkerAddress) {
        blocks.append(([UInt8](block), address))
        onBlock(block, address)
    }
    func linkEvent(_ event: LinkEvent) { events.append(event) }

    func accepted(
        _ connection: ConnectionID, listener: Int, peer: PeerAddress, local: PeerAddress
    ) { links.accepted(connection) }
    func connected(_ connection: ConnectionID) { links.connected(connection) }
    func connectFailed(_ connection: ConnectionID, _ failure: ConnectFailure) {
        links.connectFailed(connection, failure)
    }
    func received(_ connection: ConnectionID, bytes: UnsafeMutableRawBufferPointer) -> Int {
        links.owns(connection) ? links.received(connection, bytes) : bytes.count
    }
    func closed(_ connection: ConnectionID, reason: CloseReason) {
        if links.owns(connection) { links.closed(connection, reason) }
    }
    func outputDrained(_ connection: ConnectionID) {
        if links.owns(connection) { links.outputDrained(connection) }
    }
    func fired(_ token: UInt64) { if token == LinkEndpoint.timerToken { links.fired() } }
    func mail(_ bytes: UnsafeRawBufferPointer, from worker: WorkerIndex) {
        links.takeMail(bytes) { otherMail.append([UInt8]($0)) }
    }
    func turnEnding() { links.endTurn() }
    func draining() {}

    var address: WorkerAddress { node.address(Int(loop.worker.rawValue)) }

    func send(_ bytes: [UInt8], to address: WorkerAddress, _ delivery: LinkDelivery = .reliable)
        -> LinkResult
    {
        bytes.withUnsafeBytes { links.send($0, to: address, delivery) }
    }
}

/// Nodes connected over real sockets. Each has two workers and a cluster loop. The test's thread
/// runs all the loops. Nothing sleeps: `run` runs turns until a condition holds.
final class LinkRig {
    /// One run of a node's process, in one epoch.
    final class Node {
        let id: NodeID
        let life: LivenessEpoch
        let cluster: ClusterID
        let options: LinkOptions
        let tls: LinkTLS?
        let port: UInt16
        private(set) var loops: [EventLoop] = []
        private(set) var handlers: [LinkHandler] = []
        private var isShut = false
        /// The index of a loop that gets no turns.
        var stalled: Int?

        init(
            _ id: UInt64, life: UInt64, _ poller: PollerKind, cluster: ClusterID,
            options: LinkOptions, port wanted: UInt16 = 0, tls: LinkTLS? = nil
        ) throws {
            self.id = NodeID(id)
            self.life = LivenessEpoch(life)
            self.cluster = cluster
            self.options = options
            self.tls = tls
            var loopOptions = LoopOptions(poller: poller, workers: 2)
            loopOptions.hasClusterLoop = true
            let address = PeerAddress(.v4Loopback, port: wanted)
            var listener = ListenerOptions(address: .ip(address))
            listener.tls = tls?.accepting
            // Another test's child process has a copy of a closed listener until it calls `exec`.
            var attempt: BoundListener?
            _ = Patience.waits {
                attempt = try? BoundListener(listener, copies: 2)
                return attempt != nil
            }
            var bound = try attempt ?? BoundListener(listener, copies: 2)
            try bound.open()
            port = bound.port
            let fabric = try MailFabric(workers: 3, ringCapacity: loopOptions.mailRingCapacity)
            for worker in 0..<3 {
                let loop = try EventLoop(
                    worker: WorkerIndex(UInt16(worker)), fabric: fabric, options: loopOptions,
                    poller: poller, listeners: worker < 2 ? [bound] : [])
                let handler = LinkHandler(self)
                loops.append(loop)
                handlers.append(handler)
                loop.attach(handler)
            }
        }

        deinit { shutDown() }

        func shutDown() {
            if !isShut { for loop in loops { loop.shutDown() } }
            isShut = true
        }

        func turn() {
            if isShut { return }
            for (worker, loop) in loops.enumerated() where worker != stalled {
                loop.turn(waitingAtMost: .zero)
            }
        }

        func address(_ worker: Int) -> WorkerAddress {
            WorkerAddress(node: id, worker: worker == 2 ? .consensus : WorkerIndex(UInt16(worker)))
        }

        func addPeer(_ other: Node) {
            for handler in handlers {
                handler.links.setPeer(other.id, at: .ip(PeerAddress(.v4Loopback, port: other.port)))
            }
        }
    }

    let poller: PollerKind
    var nodes: [Node] = []
    static let cluster = ClusterID(high: 7, low: 9)

    init(
        _ poller: PollerKind, nodes count: Int = 2, tls: [LinkTLS?] = [],
        change: (inout LinkOptions) -> Void = { _ in }
    ) throws {
        self.poller = poller
        var options = LinkOptions()
        options.lazyConfirmBytes = 0
        change(&options)
        for id in 1...count {
            nodes.append(
                try Node(
                    UInt64(id), life: 1, poller, cluster: Self.cluster, options: options,
                    tls: tls.isEmpty ? nil : tls[id - 1]))
        }
    }

    func meet() {
        for node in nodes { for other in nodes where other !== node { node.addPeer(other) } }
    }

    /// Runs turns until the condition holds. Returns false if it does not hold within `turns` turns
    /// or, if `turns` is not given, within `Patience.span`.
    @discardableResult
    func run(turns: Int = .max, until condition: () -> Bool) -> Bool {
        let end = ContinuousClock.now + Patience.span
        for turn in 0..<turns {
            if condition() { return true }
            if turns == .max, turn & 0xFFF == 0xFFF, ContinuousClock.now >= end { return false }
            for node in nodes { node.turn() }
        }
        return condition()
    }
}

extension PollerKind {
    static var backends: [PollerKind] { [.epoll, .uring] }
}
