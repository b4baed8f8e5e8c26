import Base
import Dist
import Inbox
import NodeAPI
import Policy
import Retain

/// Health and metrics of the worker. They are computed on request, not kept up to date.
extension AdminHandler {
    var health: WorkerHealth {
        var health = WorkerHealth(worker: worker.address.worker)
        health.isDraining =
            worker.isDraining || worker.host.nodeRegistry[worker.address.node]?.isLeaving == true
        health.isOutOfService = worker.draining.isOutOfService
        health.toleratedFailures = toleratedFailures
        health.isLate = worker.overload.isLate(at: worker.now)
        health.isShortOfMemory = worker.nodeLoad.shares(worker.limits).commonPressure != .none
        health.leaderless = worker.leaderless.prefix(100).map { $0 }
        health.obstacles = worker.obstacles
        // If no node can store, all stay ready, so that the backends can empty their queues.
        health.isDiskFull = worker.nodeLoad.isOwnDiskFull && !worker.nodeLoad.isDiskFull
        health.isShedding = worker.rebalancer.isShedding
        health.view = worker.host.clusterView
        return health
    }

    var snapshot: MetricsSnapshot {
        var snapshot = MetricsSnapshot(worker: worker.address.worker)
        fillWork(&snapshot)
        fillNode(&snapshot)
        fillRanges(&snapshot)
        fillVerification(&snapshot)
        fillMemory(&snapshot)
        worker.port.fill(&snapshot)
        fillTenants(&snapshot)
        return snapshot
    }

    private func fillWork(_ snapshot: inout MetricsSnapshot) {
        snapshot[.connectionsAccepted] = worker.metrics.connectionsAccepted
        snapshot[.connectionsClosed] = worker.metrics.connectionsClosed
        snapshot[.connectionsOpen] = UInt64(worker.sessions.count)
        snapshot[.sessionsLive] = worker.metrics.sessionsLive
        snapshot[.storedSessionsAttached] = worker.metrics.storedLive
        snapshot[.subscriptions] = worker.metrics.subscriptions
        snapshot[.packetsIn] = worker.metrics.packetsIn
        snapshot[.packetsOut] = worker.metrics.packetsOut
        snapshot[.badPackets] = worker.metrics.badPackets
        snapshot[.publishesIn] = worker.metrics.publishesIn
        snapshot[.publishesOut] = worker.metrics.publishesOut
        snapshot[.publishBytesOut] = worker.metrics.bytesOut
        snapshot[.unmatched] = worker.metrics.unmatched
        snapshot[.queued] = worker.metrics.queued
        snapshot[.parked] = worker.metrics.parked
        snapshot[.parkedBytes] = UInt64(worker.lines.byteCount)
        snapshot[.strayAcknowledgements] = worker.metrics.strayAcknowledgements
        snapshot[.deliveriesSent] = worker.metrics.deliveriesSent
        snapshot[.deliveriesReceived] = worker.metrics.deliveriesReceived
        snapshot[.deliveriesLost] = worker.metrics.deliveriesLost &+ worker.host.metrics.qos0Lost
        snapshot[.publishesStale] = worker.metrics.publishesStale
        snapshot[.groupPushes] = worker.metrics.groupPushes
        snapshot[.streamReaders] = worker.metrics.streamReaders
        snapshot[.streamMessages] = worker.metrics.streamMessages
        snapshot[.streamGaps] = worker.metrics.streamGaps
        snapshot[.staleRoutes] = worker.metrics.staleRoutes
        snapshot[.insertsRefused] = worker.metrics.insertsRefused
        snapshot[.routesLeftBehind] = worker.metrics.routesLeftBehind
        snapshot[.outcomesUnknown] = worker.metrics.outcomesUnknown
        snapshot[.damagedFrames] = worker.metrics.damagedFrames
        snapshot[.retainedSet] = worker.metrics.retainedSet
        snapshot[.publishesOpen] = UInt64(worker.trackers.count)
        snapshot[.operationsOpen] = UInt64(worker.operations.count)
        snapshot[.routeQueriesOpen] = UInt64(worker.routing.openQueryCount)
        snapshot[.eventsOverflowed] = UInt64(worker.events.discardedCount)
        snapshot[.adminRequests] = worker.metrics.adminRequests
        snapshot[.connectsShed] = worker.metrics.connectsShed
        snapshot[.clientsShed] = worker.metrics.clientsShed
        snapshot[.lateTurns] = worker.metrics.lateTurns
    }

    private func fillNode(_ snapshot: inout MetricsSnapshot) {
        snapshot[latency: .puback] = worker.metrics.latency.puback
        snapshot[latency: .connect] = worker.metrics.latency.connect
        snapshot[latency: .delivery] = worker.metrics.latency.delivery
        snapshot[latency: .loopTurn] = worker.metrics.latency.turn
        snapshot[.queuedBytes] = UInt64(clamping: worker.output.memory.queuedBytes)
        guard worker.address.worker == WorkerIndex(0) else { return }
        let nodes = nodeList
        snapshot[.nodes] = UInt64(nodes.count)
        snapshot[.nodesUnreachable] = UInt64(nodes.count { !$0.isReachable && !$0.isJoining })
        snapshot[.frontNodes] = UInt64(nodes.count { $0.role == .front && !$0.isJoining })
        snapshot[.storeNodes] = UInt64(nodes.count { $0.role == .store })
        let zones = zoneList
        snapshot[.zones] = UInt64(zones.count)
        snapshot[.zonesNeeded] = UInt64(zones.count { !$0.mayFail })
        snapshot[.diskFree] = worker.nodeLoad.diskFree
        snapshot[.diskTotal] = worker.nodeLoad.diskTotal
        snapshot[.diskFull] = worker.nodeLoad.isOwnDiskFull ? 1 : 0
        snapshot[.nodeUnfit] = worker.host.clusterView.unfit[worker.address.node] == nil ? 0 : 1
        snapshot[.memoryUsed] = UInt64(worker.nodeLoad.memory)
        snapshot[.memoryLimit] = UInt64(clamping: worker.limits.memory)
        let shares = worker.nodeLoad.shares(worker.limits)
        snapshot[.memoryBuffered] = UInt64(shares.buffered)
        snapshot[.memoryBufferBudget] = UInt64(shares.budget)
        snapshot[.queueBudgetUsed] = UInt64(worker.nodeLoad.queuedBytes)
        snapshot[.queueBudget] = UInt64(clamping: worker.nodeLoad.queueSpace(worker.limits).budget)
        guard let most = worker.options.balancer?.rangesMax else { return }
        let ranges = [StoreKind.dist, .inbox, .retain].map { worker.client.map[$0].count }
        snapshot[.rangesUsed] = UInt64((ranges.max() ?? 0) * 100 / max(most, 1))
    }

    private func fillRanges(_ snapshot: inout MetricsSnapshot) {
        snapshot[.rangesWithoutLeader] = UInt64(worker.leaderless.count)
        snapshot[.toleratedFailures] = UInt64(toleratedFailures)
        let progress = worker.host.replicaProgress
        worker.host.forEachMachine { descriptor, machine in
            var replica = MetricsSnapshot.Replica(
                range: descriptor.id, isLeader: progress[descriptor.id]?.isLeader ?? false,
                logIndex: progress[descriptor.id]?.logIndex ?? 0, size: machine.size)
            if descriptor.leader == worker.address { snapshot[.rangesLed] += 1 }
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
        for index in worker.tenants.slotsForMetrics {
            var tenant = metrics(of: TenantSlot(index))
            tenant.quotas.removeAll { $0.limit == 0 }
            if snapshot.tenants.count < NodeRequestLimits.tenantsInMetrics {
                snapshot.tenants.append(tenant)
            } else {
                snapshot.hide(tenant)
            }
        }
    }

    private func metrics(of slot: TenantSlot) -> MetricsSnapshot.Tenant {
        let record = worker.tenants[slot]
        var tenant = MetricsSnapshot.Tenant(
            record.pointee.name, record.pointee.account, record.pointee.settings)
        tenant.bytesIn = worker.sessions.received.byTenant[Int(slot.index)]
        tenant.bytesOut = worker.output.sent.byTenant[Int(slot.index)]
        (tenant.events, tenant.drops) = worker.events.counts(of: slot)
        return tenant
    }

    /// A tenant may have stored data although this worker has never served it.
    func metrics(of name: TenantName) -> MetricsSnapshot.Tenant {
        if let slot = worker.tenants.slot(of: name) { return metrics(of: slot) }
        let account = worker.options.accounts.all[name] ?? TenantAccount()
        return MetricsSnapshot.Tenant(name, account, worker.tenants.settings(for: name))
    }

    private func fillMemory(_ snapshot: inout MetricsSnapshot) {
        snapshot[.memorySessions] = UInt64(worker.sessions.byteCount)
        snapshot[.memoryNames] = UInt64(clamping: worker.sessions.nameBytes)
        snapshot[.memoryColdStates] =
            UInt64(clamping: worker.sessions.coldStateBytes)
            + worker.metrics.storedLive * UInt64(StoredState.byteCount)
        snapshot[.memoryWills] = UInt64(clamping: worker.sessions.wills.byteCount)
        snapshot[.memoryMessages] = UInt64(clamping: worker.output.memory.recordBytes)
        snapshot[.memoryStoreChanges] = UInt64(clamping: worker.host.layerBytes)
        snapshot[.memoryTimers] = UInt64(worker.timers.byteCount)
        snapshot[.memorySubscriptions] = UInt64(worker.filters.byteCount)
        snapshot[.memoryRouteCache] = UInt64(worker.routing.cacheBytes)
        snapshot[.memoryPublishes] = UInt64(
            worker.trackers.byteCount + worker.operations.byteCount + worker.lines.byteCount)
        worker.host.forEachMachine { _, machine in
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
