import Base
import EventLoops

/// The time before a cluster exists: one loop on which a node finds the others of its list.
///
/// Runs and ends before the node's own loops begin; the calling thread waits. Nobody is served.
package final class BootstrapShell: LoopHandler, LinkOwner {
    /// What came of it.
    package enum Outcome: Sendable {
        case begin
        /// See `BootstrapMachine.Step.refuse`; also if links are refused for that reason.
        case refused
        /// The disk did not take this node's consent.
        case failed(String)
        /// The addresses of the other nodes have changed: the caller starts again.
        case outdated
    }

    /// For the thread that waits.
    private final class Result: @unchecked Sendable {
        // Safe to share: written by the loop before the latch opens, read after the loop has ended.
        var outcome: Outcome?
        let gate = Latch()
    }

    private static let tickToken: UInt64 = 1
    private static let tick = Duration.milliseconds(100)
    /// How often the missing nodes are told of.
    private static let noticeTicks = 50
    private static let lookupInterval = Duration.seconds(2)

    private unowned(unsafe) let loop: EventLoop
    private let plan: ClusterLinks
    private let kinds: (linked: UInt8, bootstrap: UInt8)
    private let consent: @Sendable () -> String?
    private let notice: @Sendable ([NodeID: String]) -> Void
    private let result: Result
    private var machine: BootstrapMachine
    private var links: LinkEndpoint?
    /// Why others cannot be heard, as far as that is known.
    private var problems: [NodeID: String] = [:]
    private var ticks = 0

    private init(
        loop: EventLoop, plan: ClusterLinks, kinds: (linked: UInt8, bootstrap: UInt8),
        stage: BootstrapStage, result: Result,
        consent: @escaping @Sendable () -> String?,
        notice: @escaping @Sendable ([NodeID: String]) -> Void
    ) {
        self.loop = loop
        self.plan = plan
        self.kinds = kinds
        self.consent = consent
        self.notice = notice
        self.result = result
        machine = BootstrapMachine(stage: stage, others: plan.peers.keys.sorted())
    }

    /// Waits until all nodes of the list agree. `consent` writes to disk that this node belongs
    /// to the cluster and returns what went wrong; `notice` hears now and then who is missing, and
    /// why. Both are called on the loop's thread. `kinds`: numbers of the frames of links and of
    /// this. `isOutdated` is asked now and then on the calling thread, and may block.
    package static func found(
        _ plan: ClusterLinks, stage: BootstrapStage, kinds: (linked: UInt8, bootstrap: UInt8),
        consent: @escaping @Sendable () -> String?,
        notice: @escaping @Sendable ([NodeID: String]) -> Void, isOutdated: () -> Bool = { false }
    ) throws(LoopError) -> Outcome {
        var options = LoopOptions(poller: .epoll, workers: 1)
        options.pinsThreads = false
        var bootstrap = plan
        bootstrap.options.isBootstrapping = true
        let plan = bootstrap
        let result = Result()
        let group = try LoopGroup(options: options, listeners: [plan.listener]) { loop in
            BootstrapShell(
                loop: loop, plan: plan, kinds: kinds, stage: stage, result: result,
                consent: consent, notice: notice)
        }
        while !ThreadPause.wait(for: result.gate, within: lookupInterval), !isOutdated() {}
        group.stop()
        group.join()
        return result.outcome ?? .outdated
    }

    package func started(_ loop: EventLoop) {
        links = plan.open(on: loop, owner: self, framing: LinkMailFraming(kind: kinds.linked))
        schedule()
    }

    private func schedule() { _ = loop.schedule(at: loop.now + Self.tick, token: Self.tickToken) }

    package func fired(_ token: UInt64) {
        guard token == Self.tickToken else {
            links?.fired()
            return
        }
        ticks += 1
        if ticks % Self.noticeTicks == 0 { tellMissing() }
        advance()
        tellAll()
        schedule()
    }

    private func tellMissing() {
        let missing = machine.missing.map { ($0, problems[$0] ?? "no response") }
        if !missing.isEmpty { notice(Dictionary(uniqueKeysWithValues: missing)) }
    }

    private func tellAll() {
        let frame = BootstrapStatus.frame(machine.stage, kind: kinds.bootstrap)
        for node in plan.peers.keys {
            frame.withUnsafeBytes { bytes in
                _ = links?.send(
                    bytes, to: WorkerAddress(node: node, worker: WorkerIndex(0)), .passing)
            }
        }
    }

    private func advance() {
        switch machine.next {
        case .wait: break
        case .consent:
            if let problem = consent() { return finish(.failed(problem)) }
            machine.consent()
        case .begin: finish(.begin)
        case .refuse: finish(.refused)
        }
    }

    private func finish(_ outcome: Outcome) {
        guard result.outcome == nil else { return }
        result.outcome = outcome
        result.gate.open()
    }

    package func linkReceived(_ block: UnsafeRawBufferPointer, from address: WorkerAddress) {
        guard let stage = BootstrapStatus.stage(in: block, kind: kinds.bootstrap) else { return }
        machine.hear(address.node, stage)
    }

    package func linkEvent(_ event: LinkEvent) {
        switch event {
        // Whoever says so knows this node from a time that its disk does not know of.
        case .refusedBy(_, .removed, _), .refusedBy(_, .outdated, _): finish(.refused)
        case .refusedBy(let node, let verdict, _):
            problems[node] = LinkFailure.refused(verdict).description
        case .unreachable(let node, let failure): problems[node] = failure.description
        case .reachable(let node, _): problems[node] = nil
        case .ended, .isHandshakeDone, .turnedAway, .misaddressed: break
        }
    }

    package func turnEnding() { links?.endTurn() }

    // MARK: Its connections are links

    package func accepted(
        _ connection: ConnectionID, listener: Int, peer: PeerAddress, local: PeerAddress
    ) { links?.accepted(connection) }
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
