import Base
import Dist
import Inbox
import NodeAPI
import Policy
import Retain

/// Health and metrics of the worker. They are computed on request, not kept up to date.
extension AdminHandler {
    func health(_ respond: Responder<WorkerHealth>) {
        var health = WorkerHealth(worker: services.address.worker)
        health.isDraining =
            services.isDraining
            || services.host.nodeRegistry[services.address.node]?.isLeaving == true
        health.isOutOfService = services.draining.isOutOfService
        health.toleratedFailures = clusterStatus.toleratedFailures
        health.isLate = services.overload.isLate(at: services.now)
        health.isShortOfMemory = services.nodeLoad.shares(services.limits).commonPressure != .none
        health.leaderless = worker.leaderless.prefix(100).map { $0 }
        health.obstacles = worker.obstacles
        // If no node can store, all stay ready, so that the backends can empty their queues.
        health.isDiskFull = services.nodeLoad.isOwnDiskFull && !services.nodeLoad.isDiskFull
        health.isShedding = worker.rebalancer.isShedding
        health.view = services.host.clusterView
        if services.nodeLoad.isDiskHung { health.view.isDiskHung = true }
        respond(.success(health))
    }

    var snapshot: MetricsSnapshot {
        var snapshot = MetricsSnapshot(worker: services.address.worker)
        fillWork(&snapshot)
        let status = clusterStatus
        fillNode(&snapshot, status)
        snapshot[.toleratedFailures] = UInt64(status.toleratedFailures)
        fillRanges(&snapshot)
        fillVerification(&snapshot)
        fillMemory(&snapshot)
        services.port.fill(&snapshot)
        fillTenants(&snapshot)
        return snapshot
    }

    private func fillWork(_ snapshot: inout MetricsSnapshot) {
        for metric in MetricID.allCases { snapshot[metric] = services.metrics[metric] }
        snapshot[.connectionsOpen] = UInt64(services.sessions.count)
        snapshot[.parkedBytes] = UInt64(worker.router.parkedBytes)
        snapshot[.deliveriesLost] &+= services.host.metrics.qos0Lost
        snapshot[.damagedFrames] &+= services.host.damagedFrames &+ services.client.damagedFrames
        snapshot[.publishesOpen] = UInt64(worker.router.openPublishCount)
        snapshot[.operationsOpen] = UInt64(services.operations.count)
        snapshot[.routeQueriesOpen] = UInt64(worker.router.openQueryCount)
        snapshot[.eventsOverflowed] = UInt64(services.events.discardedCount)
    }

    private func fillNode(_ snapshot: inout MetricsSnapshot, _ status: ClusterStatus) {
        snapshot[latency: .puback] = services.metrics.latency.puback
        snapshot[latency: .connect] = services.metrics.latency.connect
        snapshot[latency: .delivery] = services.metrics.latency.delivery
        snapshot[latency: .loopTurn] = services.metrics.latency.turn
        snapshot[.queuedBytes] = UInt64(clamping: services.output.memory.queuedBytes)
        guard services.address.worker == WorkerIndex(0) else { return }
        let nodes = status.nodes
        snapshot[.nodes] = UInt64(nodes.count)
        snapshot[.nodesUnreachable] = UInt64(nodes.count { !$0.isReachable && !$0.isJoining })
        snapshot[.frontNodes] = UInt64(nodes.count { $0.role == .front && !$0.isJoining })
        snapshot[.storeNodes] = UInt64(nodes.count { $0.role == .store })
        let zones = status.zones
        snapshot[.zones] = UInt64(zones.count)
        snapshot[.zonesNeeded] = UInt64(zones.count { !$0.mayFail })
        snapshot[.diskFree] = services.nodeLoad.diskFree
        snapshot[.diskTotal] = services.nodeLoad.diskTotal
        snapshot[.diskFull] = services.nodeLoad.isOwnDiskFull ? 1 : 0
        snapshot[.nodeUnfit] = services.host.clusterView.unfit[services.address.node] == nil ? 0 : 1
        snapshot[.memoryUsed] = UInt64(services.nodeLoad.memory)
        snapshot[.memoryLimit] = UInt64(clamping: services.limits.memory)
        let shares = services.nodeLoad.shares(services.limits)
        snapshot[.memoryBuffered] = UInt64(shares.buffered)
        snapshot[.memoryBufferBudget] = UInt64(shares.budget)
        snapshot[.queueBudgetUsed] = UInt64(services.nodeLoad.queuedBytes)
        snapshot[.queueBudget] = UInt64(
            clamping: services.nodeLoad.queueSpace(services.limits).budget)
        guard let most = services.options.balancer?.rangesMax else { return }
        let ranges = [StoreKind.dist, .inbox, .retain].map { services.client.map[$0].count }
        snapshot[.rangesUsed] = UInt64((ranges.max() ?? 0) * 100 / max(most, 1))
    }

    private func fillRanges(_ snapshot: inout MetricsSnapshot) {
        snapshot[.rangesWithoutLeader] = UInt64(worker.leaderless.count)
        let progress = services.host.replicaProgress
        services.host.forEachMachine { descriptor, machine in
            var replica = MetricsSnapshot.Replica(
                range: descriptor.id, isLeader: progress[descriptor.id]?.isLeader ?? false,
                logIndex: progress[descriptor.id]?.logIndex ?? 0, size: machine.size)
            if descriptor.leader == services.address { snapshot[.rangesLed] += 1 }
            snapshot[.rangeTerms] &+= descriptor.leaderTerm
            if let inbox = machine as? InboxMachine {
                replica[.storedSessions] = inbox.storedSessions
                replica[.storedSubscriptions] = inbox.subscriptionTotal
                replica[.storedMessages] = inbox.queueTotals.messages
                replica[.storedMessageBytes] = inbox.queueTotals.bytes
            } else if let retain = machine as? RetainMachine {
                replica[.retainedTopics] = UInt64(retain.topicCount)
                snapshot[.retainedBytes] += UInt64(retain.byteCount)
            }
            for metric in MetricTable.replicated { snapshot[metric] += replica[metric] }
            snapshot.replicas.append(replica)
        }
    }

    private func fillTenants(_ snapshot: inout MetricsSnapshot) {
        let expiring = services.sessions.countExpiringCertificates(at: services.wallTime)
        let stored = services.forgetPurgedTenants()
        for slot in services.tenants.slotsForMetrics
        where !stored.isGone(services.tenants[slot].pointee.name) {
            var tenant = services.metrics(of: slot)
            tenant.expiringCertificates = expiring[slot] ?? 0
            tenant.quotas.removeAll { $0.limit == 0 }
            if snapshot.tenants.count < NodeRequestLimits.tenantsInMetrics {
                snapshot.tenants.append(tenant)
                snapshot.topics += topicMetrics(of: slot, named: tenant.name)
            } else {
                snapshot.hide(tenant)
            }
        }
    }

    private func topicMetrics(of slot: TenantSlot, named tenant: String) -> [MetricsSnapshot.Topic]
    {
        let readings = services.tenants.topics.counters(of: slot)?.readings ?? []
        return readings.map { .init(tenant: tenant, name: $0.name, traffic: $0.traffic) }
    }

    /// A tenant may have stored data although this worker has never served it.
    func metrics(of name: TenantName) -> MetricsSnapshot.Tenant {
        if let slot = services.tenants.slot(of: name) { return services.metrics(of: slot) }
        let account = services.options.accounts.all[name] ?? TenantAccount()
        return MetricsSnapshot.Tenant(name, account, services.tenants.settings(for: name))
    }

    private func fillMemory(_ snapshot: inout MetricsSnapshot) {
        snapshot[.memorySessions] = UInt64(services.sessions.byteCount)
        snapshot[.memoryNames] = UInt64(clamping: services.sessions.nameBytes)
        snapshot[.memoryColdStates] =
            UInt64(clamping: services.sessions.coldStateBytes)
            + services.metrics[.storedSessionsAttached] * UInt64(StoredState.byteCount)
        snapshot[.memoryWills] = UInt64(clamping: services.sessions.wills.byteCount)
        snapshot[.memoryMessages] = UInt64(clamping: services.output.memory.recordBytes)
        snapshot[.memoryStoreChanges] = UInt64(clamping: services.host.layerBytes)
        snapshot[.memoryTimers] = UInt64(services.timers.byteCount)
        snapshot[.memorySubscriptions] = UInt64(services.filters.byteCount)
        snapshot[.memoryRouteCache] = UInt64(worker.router.routeCacheBytes)
        snapshot[.memoryPublishes] = UInt64(
            worker.router.trackerBytes + services.operations.byteCount
                + worker.router.parkedBytes)
        services.host.forEachMachine { _, machine in
            if let inbox = machine as? InboxMachine {
                snapshot[.memoryOwners] += UInt64(inbox.ownerBytes)
                snapshot[.memoryStoredSessions] += UInt64(inbox.recordBytes)
                snapshot[.memoryStoredParts] += UInt64(clamping: inbox.partBytes)
            } else if let retain = machine as? RetainMachine {
                snapshot[.memoryRetained] += UInt64(retain.byteCount)
            } else if let dist = machine as? DistMachine {
                snapshot[.memoryRoutes] += UInt64(dist.byteCount)
            }
        }
    }
}
