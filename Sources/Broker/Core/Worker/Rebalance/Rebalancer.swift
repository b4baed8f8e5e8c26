import Base
import MQTT
import NodeAPI
import Policy

/// A worker's part in a rebalance. It carries the mail and the timers between the parts; see
/// `RebalanceMessage`. Only the first worker uses `member` and `divider`.
///
/// Owned by the worker, and confined to its loop. It is not on the message path, so it may call the
/// worker.
///
/// A rebalance is not stored, because every node gets its whole state and can continue it. A node
/// sheds clients only under a lease, so no failure leaves it unready. It still accepts clients,
/// because the will of one that knows no other address would be published.
final class Rebalancer {
    let services: WorkerServices
    @OwningWorker var worker: Worker
    private var member = RebalanceMember()
    private var divider = ShedDivider()
    private var shedder = ClientShedder()
    private var isTickArmed = false
    private var isSliceArmed = false

    init(_ services: WorkerServices) { self.services = services }

    /// Whether load balancers must send no clients to this node. Only the first worker knows.
    var isShedding: Bool { member.isShedding(services.address.node, now: services.now) }

    func carryOut(_ request: RebalanceRequest, _ ticket: UInt64) {
        guard services.address.worker == WorkerIndex(0) else {
            return worker.admin.respond(ticket, .refused(.malformed))
        }
        guard !services.host.isClustered || services.host.isKnown else {
            return worker.admin.respond(ticket, .refused(.starting))
        }
        switch request {
        case .show: break
        case .merge(let run): merge(run)
        case .start(let options):
            if let refusal = startRefusal { return worker.admin.respond(ticket, .refused(refusal)) }
            member.start(
                options, by: services.address.node, services.epoch, now: services.now,
                wallTime: services.wallTime)
            logRun()
            advanceRun()
        }
        worker.admin.respond(ticket, member.run.map { .bytes($0.encoded) } ?? .done)
    }

    private var startRefusal: AdminFailure? {
        if member.isRunning { return .moved }
        if services.isDraining { return .stopped }
        guard services.draining.service == .serving else { return .unavailable }
        let count = services.host.nodeRegistry.nodes.values.count(where: \.acceptsClients)
        return services.host.isClustered && count > 1 ? nil : .nodeLast
    }

    func receiveRebalance(_ body: RawSpan, from sender: WorkerAddress) {
        switch try? RebalanceMessage(body) {
        case nil: services.metrics[.damagedFrames] &+= 1
        case .run(let run):
            merge(run)
            if let own = member.run, own.isNewer(than: run) {
                send(.run(own), to: sender.node)
            }
        case .nodeReport(let report):
            member.record(report, of: sender.node, now: services.now)
        case .order(let order):
            shedder.receive(order, services.sessions)
            shedSlice()
            send(.workerReport(shedReport), to: sender.node)
        case .workerReport(let report):
            guard let sum = divider.record(report, of: Int(sender.worker.rawValue)),
                let run = member.run, run.isRunning
            else { return }
            send(.nodeReport(sum), to: run.coordinator)
        }
    }

    private func send(_ message: RebalanceMessage, to node: NodeID, loop: Int = 0) {
        guard !services.cluster.isLost(node) else { return }
        let address = WorkerAddress(node: node, worker: WorkerIndex(UInt16(loop)))
        services.sendBuffer.send(.rebalance, to: address) { message.encode(into: &$0) }
    }

    // MARK: The run

    func rebalanceTimerFired() {
        isTickArmed = false
        advanceRun()
    }

    private func advanceRun() {
        let hasAdvanced = member.advance(
            as: services.address.node, services.epoch, services.host.nodeRegistry,
            now: services.now,
            wallTime: services.wallTime)
        if hasAdvanced { spreadRun(toNodes: true) }
        armTick()
    }

    private func merge(_ run: RebalanceRun) {
        let wasCoordinating = member.isCoordinating
        guard member.merge(run, now: services.now) else { return }
        spreadRun(toNodes: wasCoordinating && !run.isRunning)
        armTick()
    }

    private func armTick() {
        guard member.isRunning, !isTickArmed else { return }
        isTickArmed = true
        let time = services.now + .milliseconds(RebalanceLimits.tickMilliseconds)
        _ = services.timers.schedule(at: time, token: 0, kind: TimerKind.rebalance.rawValue)
    }

    /// Sends orders to this node's workers. The coordinator also sends the run to all nodes.
    private func spreadRun(toNodes: Bool) {
        guard let run = member.run else { return }
        let own = services.address.node
        let orders = divider.orders(for: own, in: run, workers: services.host.workers)
        for (loop, order) in orders.enumerated() { send(.order(order), to: own, loop: loop) }
        guard toNodes else { return }
        for node in services.host.nodeRegistry.alive where node != own { send(.run(run), to: node) }
        if !run.isRunning { logRun() }
    }

    private func logRun() {
        guard let run = member.run else { return }
        let event = ClusterEvent.rebalance(
            state: run.isRunning ? "started" : "\(run.phase)", disconnected: run.disconnected,
            atRisk: run.atRisk, detail: run.detail)
        services.report(.cluster(event))
    }

    // MARK: This worker's clients

    private var shedReport: ShedReport {
        var report = shedder.report
        let limits = services.limits
        report.clients = Int(services.metrics[.sessionsLive])
        report.capacity = min(
            limits.descriptors, limits.connections > 0 ? limits.connections : .max)
        report.address = services.options.peerDirectory[services.address.node]?.clientAddress ?? ""
        report.isServing =
            worker.isReady && !services.draining.closesAll && !services.draining.isStarting
            && worker.leaderless.isEmpty && worker.obstacles.isEmpty
        report.isOverloaded =
            services.nodeLoad.pressure != .none || services.nodeLoad.isShortOfDisk
            || services.overload.isLate(at: services.now)
        return report
    }

    func shedTimerFired() {
        isSliceArmed = false
        shedSlice()
    }

    private func shedSlice() {
        guard !isSliceArmed else { return }
        let services = services
        let chosen = shedder.advance(services.sessions) { session in
            MoveRank(session) {
                services.tenants.queuePolicy(session.pointee.tenant).isEssential(session)
            }
        }
        for ref in chosen { services.withSession(ref, move) }
        guard shedder.hasWork else { return }
        isSliceArmed = true
        let time = services.now + .milliseconds(1)
        _ = services.timers.schedule(at: time, token: 0, kind: TimerKind.shed.rawValue)
    }

    private func move(_ session: SessionHandle) {
        services.sessions.wills[session]?.pointee.recordMove()
        let turn = worker.connectionHandler.nextReferenceTurn()
        let reference =
            session.pointee.windows.version == .v5
            ? shedder.order.targets.reference(turn: turn) : nil
        let cause = EventCause("the cluster is rebalancing its connections")
        services.disconnect(
            session, .useAnotherServer,
            .disconnect(.serverRedirected(isPermanent: false, serverReference: reference ?? "")),
            reason: cause.text, serverReference: reference.map { Array($0.utf8) }, because: cause)
    }
}
