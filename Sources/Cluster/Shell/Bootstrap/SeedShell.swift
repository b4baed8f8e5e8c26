import Base
import EventLoops

/// Queries seed nodes for their cluster ID and node ID.
///
/// ```
///   hello with no cluster ID and a placeholder node ID --> seed
///   foreignCluster, with the seed's node ID and cluster ID <-- seed
/// ```
/// Runs on one loop, separate from the node's own loops. The calling thread waits for it.
package final class SeedShell: LoopHandler, LinkOwner {
    /// The identity that a seed reported.
    package struct Response: Equatable, Sendable {
        package let cluster: ClusterID
        package let node: NodeID
        package let address: ListenAddress
        /// Set if a front node has asked.
        package var admission: FrontAdmission?
    }

    /// Which responses to wait for.
    package enum Wanted: Sendable {
        /// For a front node, the first that admits it.
        case first
        /// The first from a node that admits joiners. Joining is for good, and a node that has lost
        /// its disk may have bootstrapped a cluster of its own.
        case firstAdmitting
        /// All responses that arrive before the timeout.
        case all
    }

    /// Passes the responses to the waiting thread.
    private final class Result: @unchecked Sendable {
        // Safe to share: the loop writes before it opens the latch, and the caller reads
        // afterwards.
        var responses: [Response] = []
        let gate = Latch()
    }

    private static let endToken: UInt64 = 1
    private static let noticeToken: UInt64 = 2
    private static let noticeTime = Duration.seconds(5)
    private static let cancelToken: UInt64 = 3
    private static let cancelTime = Duration.milliseconds(100)

    private unowned(unsafe) let loop: EventLoop
    private let plan: ClusterLinks
    /// The seeds' node IDs are not known yet, so each seed gets its 1-based index as a placeholder
    /// ID.
    private let seeds: [ListenAddress]
    private let kind: UInt8
    private let wanted: Wanted
    private let limit: Duration?
    private let isCancelled: @Sendable () -> Bool
    private let notice: @Sendable (String) -> Void
    private let result: Result
    private var links: LinkEndpoint?
    private var problems: [NodeID: String] = [:]
    private var isOver = false

    private init(
        loop: EventLoop, plan: ClusterLinks, seeds: [ListenAddress], kind: UInt8, wanted: Wanted,
        limit: Duration?, isCancelled: @escaping @Sendable () -> Bool,
        notice: @escaping @Sendable (String) -> Void, result: Result
    ) {
        self.loop = loop
        self.plan = plan
        self.seeds = seeds
        self.kind = kind
        self.wanted = wanted
        self.limit = limit
        self.isCancelled = isCancelled
        self.notice = notice
        self.result = result
    }

    /// Blocks until seeds respond. Returns an empty list if none responds within `limit` or before
    /// `isCancelled` returns true. `notice` periodically receives the reason for the wait. `kind`
    /// is the frame kind for link mail.
    package static func ask(
        _ seeds: [ListenAddress], _ plan: ClusterLinks, kind: UInt8, for wanted: Wanted,
        within limit: Duration?, isCancelled: @escaping @Sendable () -> Bool,
        notice: @escaping @Sendable (String) -> Void
    ) throws(LoopError) -> [Response] {
        var plan = plan
        plan.cluster = .none
        if wanted == .all { plan.options.front = nil }
        plan.peers = [:]
        for (position, seed) in seeds.enumerated() {
            plan.peers[NodeID(UInt64(position) + 1)] = ListenerAddress(seed)
        }
        var options = LoopOptions(poller: .epoll, workers: 1)
        options.pinsThreads = false
        let result = Result()
        let settled = plan
        let group = try LoopGroup(options: options, listeners: []) { loop in
            SeedShell(
                loop: loop, plan: settled, seeds: seeds, kind: kind, wanted: wanted, limit: limit,
                isCancelled: isCancelled, notice: notice, result: result)
        }
        result.gate.wait()
        group.stop()
        group.join()
        return result.responses
    }

    package func started(_ loop: EventLoop) {
        links = plan.open(on: loop, owner: self, framing: LinkMailFraming(kind: kind))
        if let limit { _ = loop.schedule(at: loop.now + limit, token: Self.endToken) }
        _ = loop.schedule(at: loop.now + Self.cancelTime, token: Self.cancelToken)
        _ = loop.schedule(at: loop.now + Self.noticeTime, token: Self.noticeToken)
    }

    package func fired(_ token: UInt64) {
        if token == Self.endToken {
            finish()
        } else if token == Self.cancelToken {
            if isCancelled() { return finish() }
            _ = loop.schedule(at: loop.now + Self.cancelTime, token: Self.cancelToken)
        } else if token == Self.noticeToken {
            let silent = seeds.enumerated().map { position, seed in
                "\(seed) (\(problems[NodeID(UInt64(position) + 1)] ?? "no answer"))"
            }
            let awaited =
                plan.options.front == nil
                ? "a node of the cluster to respond"
                : "nodes with cluster.role full or store to admit this front node"
            notice("waiting for \(awaited): " + silent.joined(separator: ", "))
            _ = loop.schedule(at: loop.now + Self.noticeTime, token: Self.noticeToken)
        } else {
            links?.fired()
        }
    }

    private func finish() {
        guard !isOver else { return }
        isOver = true
        result.gate.open()
    }

    package func linkEvent(_ event: LinkEvent) {
        switch event {
        case .refusedBy(let node, .limit, _) where wanted == .firstAdmitting:
            problems[node] = "it admits no node while another cluster calls it"
        case .refusedBy(let node, _, let identity):
            // Ignore a seed that has no cluster yet either.
            guard identity.cluster != .none, !isOver else { return }
            let address = seeds[Int(node.rawValue) - 1]
            result.responses.removeAll { $0.address == address }
            result.responses.append(
                Response(cluster: identity.cluster, node: identity.address.node, address: address))
            if wanted != .all { finish() }
        case .unreachable(_, .refused(.limit)): break
        case .unreachable(let node, let failure): problems[node] = failure.description
        case .admissionResponded(let node, let welcome): receive(welcome, from: node)
        case .reachable, .ended, .isHandshakeDone, .turnedAway, .misaddressed, .admissionRequested:
            break
        }
    }

    private func receive(_ welcome: LinkWelcome, from seed: NodeID) {
        guard let admission = welcome.admission, !isOver else {
            problems[seed] =
                "its cluster has no majority, has no room for another node, or needs a member that "
                + "is down to finish its upgrade"
            return
        }
        result.responses = [
            Response(
                cluster: welcome.identity.cluster, node: welcome.identity.address.node,
                address: seeds[Int(seed.rawValue) - 1], admission: admission)
        ]
        finish()
    }

    package func linkReceived(_ block: UnsafeRawBufferPointer, from address: WorkerAddress) {}
    package func turnEnding() { links?.endTurn() }

    // MARK: Forwarding connection events to the links

    package func accepted(
        _ connection: ConnectionID, listener: Int, peer: PeerAddress, local: PeerAddress
    ) {}
    package func connected(_ connection: ConnectionID) { links?.connected(connection) }
    package func connectFailed(_ connection: ConnectionID, _ failure: ConnectFailure) {
        links?.connectFailed(connection, failure)
    }
    package func received(
        _ connection: ConnectionID, bytes: UnsafeMutableRawBufferPointer
    ) -> Int { links?.received(connection, bytes) ?? bytes.count }
    package func closed(_ connection: ConnectionID, reason: CloseReason) {
        links?.closed(connection, reason)
    }
    package func outputDrained(_ connection: ConnectionID) { links?.outputDrained(connection) }
    package func mail(_ bytes: UnsafeRawBufferPointer, from worker: WorkerIndex) {}
    package func draining() {}
}
