import Base
import EventLoops

/// Runs the cluster bootstrap: a single loop on which a node contacts the other initial members.
///
/// It finishes before the node's own loops start, and the calling thread waits for it. No clients
/// are served meanwhile.
package final class BootstrapShell: LoopHandler, LinkOwner {
    /// The result of the bootstrap.
    package enum Outcome: Sendable {
        case begin
        /// See `BootstrapMachine.Step.refuse`. Also used if a peer rejects the link for the same
        /// reason.
        case refused
        /// This node's agreement could not be written to disk.
        case failed(String)
        /// The addresses of the other nodes have changed, so the caller must start again.
        case outdated
        /// See `BootstrapAgreement.conflict`.
        case conflict(NodeID)
    }

    /// Passes the responses to the waiting thread.
    private final class Result: @unchecked Sendable {
        // Safe to share: written by the loop before the latch opens, read after the loop has ended.
        var outcome: Outcome?
        let gate = Latch()
    }

    private static let tickToken: UInt64 = 1
    private static let tick = Duration.milliseconds(100)
    /// The number of ticks between notices about missing nodes.
    private static let noticeTicks = 50
    private static let lookupInterval = Duration.seconds(2)

    private unowned(unsafe) let loop: EventLoop
    private let plan: ClusterLinks
    private let kinds: (linked: UInt8, bootstrap: UInt8)
    private let consent: @Sendable ([UInt16]) -> String?
    private let notice: @Sendable ([NodeID: String]) -> Void
    private let result: Result
    private var machine: BootstrapMachine
    private var agreement: BootstrapAgreement
    private var links: LinkEndpoint?
    /// The reason why each node is unreachable, where known.
    private var problems: [NodeID: String] = [:]
    private var ticks = 0

    private init(
        loop: EventLoop, plan: ClusterLinks, kinds: (linked: UInt8, bootstrap: UInt8),
        stage: BootstrapStage, values: [UInt16], result: Result,
        consent: @escaping @Sendable ([UInt16]) -> String?,
        notice: @escaping @Sendable ([NodeID: String]) -> Void
    ) {
        self.loop = loop
        self.plan = plan
        self.kinds = kinds
        self.consent = consent
        self.notice = notice
        self.result = result
        machine = BootstrapMachine(stage: stage, others: plan.peers.keys.sorted())
        agreement = BootstrapAgreement(values, stage: stage)
    }

    /// Blocks until all initial members agree.
    ///
    /// - `kinds`: the frame kinds for link mail and for bootstrap status.
    /// - `values`: see `BootstrapAgreement`.
    /// - `consent`: records on disk the agreed values and that this node belongs to the cluster,
    ///   and returns an error message on failure. Called on the loop's thread.
    /// - `notice`: periodically receives the missing nodes with the reasons. Called on the loop's
    ///   thread.
    /// - `isOutdated`: polled on the calling thread, and may block.
    package static func found(
        _ plan: ClusterLinks, stage: BootstrapStage, values: [UInt16],
        kinds: (linked: UInt8, bootstrap: UInt8),
        consent: @escaping @Sendable ([UInt16]) -> String?,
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
                loop: loop, plan: plan, kinds: kinds, stage: stage, values: values, result: result,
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
        if ticks % Self.noticeTicks == 0 { reportMissing() }
        advance()
        broadcastStatus()
        schedule()
    }

    private func reportMissing() {
        let missing = machine.missing.map { ($0, problems[$0] ?? "no response") }
        if !missing.isEmpty { notice(Dictionary(uniqueKeysWithValues: missing)) }
    }

    private func broadcastStatus() {
        let frame = agreement.frame(machine.stage, kind: kinds.bootstrap)
        for node in plan.peers.keys {
            frame.withUnsafeBytes { bytes in
                _ = links?.send(
                    bytes, to: WorkerAddress(node: node, worker: WorkerIndex(0)), .bestEffort)
            }
        }
    }

    private func advance() {
        if let node = agreement.conflict { return finish(.conflict(node)) }
        switch machine.next {
        case .wait: break
        case .consent:
            agreement.consent()
            if let problem = consent(agreement.values) { return finish(.failed(problem)) }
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
        guard plan.peers[address.node] != nil,
            let stage = agreement.hear(block, kind: kinds.bootstrap, from: address.node)
        else { return }
        machine.hear(address.node, stage)
    }

    package func linkEvent(_ event: LinkEvent) {
        switch event {
        // The peer knows this node from an earlier run of which this node's disk has no record.
        case .refusedBy(_, .removed, _), .refusedBy(_, .outdated, _): finish(.refused)
        case .refusedBy(let node, let verdict, _):
            problems[node] = LinkFailure.refused(verdict).description
        case .unreachable(let node, let failure): problems[node] = failure.description
        case .reachable(let node, _): problems[node] = nil
        case .ended, .isHandshakeDone, .turnedAway, .misaddressed, .admissionRequested,
            .admissionResponded:
            break
        }
    }

    package func turnEnding() { links?.endTurn() }

    // MARK: Forwarding connection events to the links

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
