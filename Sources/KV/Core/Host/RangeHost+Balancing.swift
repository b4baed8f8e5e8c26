import Base

/// Measures load and exchanges it with other loops. `RangeHost+BalancerDecisions` acts on it.
///
/// ```
///   commands, queries, messages -> the replica's LoadMeter, which wakes the balancer
///   end of an interval -> LoopReport -> every loop's ClusterLoad -> at most one decision
/// ```
/// Nothing here affects safety. A lost or outdated report can only delay a change or cause a
/// needless one, and each change takes the same path as an operator's request.
extension RangeHost {
    /// The size and load of every range of the cluster, and the balancer's recent decisions.
    package var clusterLoad: ClusterLoad { balancer.cluster }

    /// Starts the balancer. `measureBusyTime` returns the total length of the loop's turns, in
    /// nanoseconds. `keyOfQuery` returns the key that a query is about, if there is one. Neither
    /// may use this host.
    package func startBalancer(
        _ options: BalancerOptions, at now: Instant, measureBusyTime: @escaping () -> UInt64,
        keyOfQuery: @escaping (StoreKind, RawSpan) -> [UInt8]?
    ) {
        balancer.start(options, measureBusyTime: measureBusyTime, keyOfQuery: keyOfQuery)
        balancer.schedule.wake(interval: options.interval, at: now)
        balancer.schedule.exchange(by: now + options.relayDelay)
    }

    /// Makes the balancer run after a change of replicas, leaders or nodes.
    @inline(never)
    func wakeBalancer() {
        guard let options = balancer.options else { return }
        balancer.schedule.wake(interval: options.interval, at: now)
        balancer.schedule.exchange(by: now + options.relayDelay)
    }

    // MARK: Measuring

    /// Samples a batch of commands by the keys that it has changed. Its routing keys would not do:
    /// a command with many receivers has only one.
    @inline(never)
    func sampleWrites(of replica: RangeReplica, operations: Int) {
        guard beginSampling(replica) else { return }
        output.writes.forEach(
            put: { key, _, _ in replica.balance.meter.visit(key) },
            delete: { replica.balance.meter.visit($0) },
            join: { key, _, _, _ in replica.balance.meter.visit(key) })
        for _ in output.writes.count..<operations { replica.balance.meter.visit(RawSpan()) }
    }

    @inline(never)
    func sampleMessage(to replica: RangeReplica, key: RawSpan, operations: Int) {
        guard beginSampling(replica) else { return }
        for _ in 0..<operations { replica.balance.meter.visit(key) }
    }

    @inline(never)
    func sampleQuery(_ query: RawSpan, to replica: RangeReplica) {
        guard beginSampling(replica) else { return }
        let key = balancer.keyOfQuery(replica.descriptor.id.store, query) ?? []
        key.withRawSpan { replica.balance.meter.visit($0) }
    }

    private func beginSampling(_ replica: RangeReplica) -> Bool {
        guard let interval = balancer.options?.interval else {
            replica.balance.meter.stopSampling()
            return false
        }
        balancer.schedule.wake(interval: interval, at: now)
        return true
    }

    // MARK: Running

    @inline(never)
    func runBalancer() {
        guard let options = balancer.options else { return }
        balancer.schedule.beginRun()
        collectBalancerOutcomes(options)
        if let length = balancer.schedule.endInterval(next: options.interval, at: now) {
            endInterval(length: length, options)
        }
        let report = loopReport(options)
        balancer.cluster.record(report, at: now)
        let idleTime = options.interval * BalancerLimits.idleIntervals
        if balancer.exchange.takeReport(report, refreshAfter: idleTime, at: now) {
            publish(LoadUpdate(reports: [report]))
        }
        relayCollected()
        if balancer.isChanging { balancer.schedule.exchange(by: now + options.relayDelay) }
    }

    private func endInterval(length: Duration, _ options: BalancerOptions) {
        balancer.endInterval(nodeRegistry, interval: options.interval, at: now)
        for replica in replicas {
            replica.balance.endInterval(
                length: length, of: replica.descriptor, isLeading: replica.isLeading, at: now)
        }
        let isSettled = balancer.registryAge(at: now) >= options.settleTime
        // A node that has just started knows no reports, and its links may still be opening.
        if !isSettled { balancer.exchange.refreshSoon() }
        let published = balancer.cluster
        balancer.cluster.record(loopReport(options), at: now)
        let isDeferred = decide(options, mayTransfer: isSettled, published: published)
        guard isSettled, !isDeferred, !balancer.isChanging, !isMovingHome,
            replicas.allSatisfy({ isAtRest($0, options) })
        else { return }
        balancer.schedule.sleep(until: now + options.interval * BalancerLimits.idleIntervals)
    }

    /// Whether a replica has no load, and is not waiting to become movable.
    private func isAtRest(_ replica: RangeReplica, _ options: BalancerOptions) -> Bool {
        replica.balance.meter.isIdle && replica.balance.age(at: now) >= options.settleTime
            && (!replica.isLeading || tenure(of: replica) >= options.settleTime)
    }

    private func tenure(of replica: RangeReplica) -> Duration {
        replica.balance.tenure(in: replica.descriptor.leaderTerm, at: now)
    }

    // MARK: Reporting

    private func loopReport(_ options: BalancerOptions) -> LoopReport {
        var report = LoopReport(loop: address, epoch: epoch)
        report.utilization = balancer.utilization.thousandths
        report.isChanging = balancer.isChanging
        report.isMovingHome = isMovingHome
        report.replicas = replicas.map { entry(for: $0, options) }
        return report
    }

    private func entry(for replica: RangeReplica, _ options: BalancerOptions) -> LoopReport.Replica
    {
        var entry = LoopReport.Replica(range: replica.descriptor.id)
        let size = replica.machine.size
        entry.bytes = Int(clamping: size.bytes)
        entry.keys = Int(clamping: size.keys)
        entry.load = replica.balance.meter.load
        let isMovable =
            options.isEnabled && mayChange(replica) && replica.balance.meter.isWindowFull
        let isCostly = entry.load < options.busyLoad && wouldOutwaitLease(replica)
        let isHeld = replica.isLeading && (balancer.isHeld(entry.range) || isCostly)
        // Moving a leader's home may cost it the leadership. A home moves through the store.
        entry.canMoveHome =
            checkpointer.hasStore && isMovable && !isHeld
            && replica.balance.age(at: now) >= options.settleTime
        guard replica.isLeading else { return entry }
        entry.isLeader = true
        entry.term = replica.descriptor.leaderTerm
        entry.voters = replica.members.voters
        entry.canTransfer = isMovable && !isHeld && tenure(of: replica) >= options.settleTime
        return entry
    }

    /// Whether a new leader would hold back its responses for up to a lease period. It must assume
    /// that every member has a read lease, and a dead or slow one does not report in time. Equal
    /// counts of ranges are not worth that pause of all SUBACKs.
    private func wouldOutwaitLease(_ replica: RangeReplica) -> Bool {
        usesReadLeases(replica)
            && replica.members.nodes.contains {
                clusterView.outside.contains($0.node) || clusterView.unfit[$0.node] != nil
            }
    }

    func publish(_ update: LoadUpdate) {
        let first = WorkerAddress(node: address.node, worker: WorkerIndex(0))
        sendBuffer.send(.loadUpdate, to: first) { update.encode(into: &$0) }
    }

    private func relayCollected() {
        let (forLoops, forNodes) = balancer.exchange.takeCollected()
        if !forLoops.isEmpty {
            let loops = (0..<workers).map { WorkerIndex(UInt16($0)) }
            send(forLoops, as: .loadRelay, to: loops.map { .init(node: address.node, worker: $0) })
        }
        guard !forNodes.isEmpty else { return }
        let others = nodeRegistry.alive.filter { $0 != address.node }
        send(forNodes, as: .loadUpdate, to: others.map { .init(node: $0, worker: WorkerIndex(0)) })
    }

    private func send(_ update: LoadUpdate, as kind: MessageKind, to loops: [WorkerAddress]) {
        var body = ByteWriter()
        update.encode(into: &body)
        for loop in loops { sendBuffer.send(kind, to: loop) { $0.append(body.bytes) } }
    }

    /// Handles `loadUpdate` and `loadRelay`.
    package func receiveLoad(
        _ kind: MessageKind, _ body: RawSpan, from sender: WorkerAddress, now: Instant
    ) {
        guard let options = balancer.options else { return }
        guard let update = try? LoadUpdate(body) else {
            damagedFrames += 1
            return
        }
        guard kind == .loadRelay else {
            balancer.exchange.collect(update, isFromOwnNode: sender.node == address.node)
            return balancer.schedule.exchange(by: now + options.relayDelay)
        }
        // This loop already has a newer report of its own.
        for report in update.reports where report.loop != address {
            guard balancer.cluster.record(report, at: now) else { continue }
            balancer.schedule.wake(interval: options.interval, at: now)
        }
        for decision in update.decisions { balancer.cluster.record(decision) }
        for hold in update.holds where hold.node == address.node {
            balancer.hold(hold.range, at: now)
        }
    }

    /// Tells the targets of operators' transfers to keep those ranges for a while.
    @inline(never)
    func announceOperatorTransfers() {
        guard balancer.options != nil else { return }
        for request in changes.requests(dueAt: now) where request.ticket?.requester == .admin {
            guard case .transfer(let node, _) = request.change else { continue }
            publish(LoadUpdate(holds: [.init(range: request.range, node: node)]))
        }
    }
}
