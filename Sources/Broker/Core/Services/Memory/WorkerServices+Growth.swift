import Base
import Dist
import KV
import NodeAPI
import Policy

/// Stops the largest tenants from creating state when memory is short, here or on a node that would
/// store it. `MemoryShares.mayGrow` has the rule.
extension WorkerServices {
    /// Whether the tenant may add state that this node holds.
    func mayGrowHere(_ tenant: TenantSlot) -> Bool {
        let own = tenants[tenant].pointee.account[.memory]
        return own < MemoryShares.freeBytes || nodeLoad.shares(limits).mayGrow(own)
    }

    /// Whether it may add a session, subscription, will, retained topic or delayed message.
    func mayGrow(_ tenant: TenantSlot) -> Bool {
        mayGrowHere(tenant) && !tenants[tenant].pointee.account.stopped.contains(.storedState)
    }

    /// Charges what a connection holds on this worker. `bytes` may be negative.
    func chargeClient(_ bytes: Int, _ session: SessionHandle) {
        nodeLoad.charge(bytes, .clients, to: tenants[session.pointee.tenant].pointee.account)
    }

    /// Renews every tenant's `TenantAccount.stopped`. Called after each measurement of memory.
    func reviewStoppedTenants() {
        let shares = nodeLoad.shares(limits)
        let remote = options.peerDirectory.stoppedTenants
        var local = StoppedTenants()
        var stopsPublishes = false
        if shares.commonPressure == .over { local.stopAll() }
        if overload.hasStoppedTenants || !remote.isEmpty || hasTenantAtShare {
            for (name, account) in options.accounts.all {
                let stops = shares.stops(of: account)
                if !stops.isEmpty { local.add(stops, for: name) }
                account.stopped = remote.isEmpty ? stops : stops.union(remote[name])
                if account.stopped.contains(.publishes) { stopsPublishes = true }
            }
        }
        overload.recordStoppedPublishes(stopsPublishes)
        overload.hasStoppedTenants = !local.isEmpty || !remote.isEmpty
        options.peerDirectory.ownStoppedTenants = local
    }

    /// Whether any tenant can be at its share of the memory.
    var hasTenantAtShare: Bool {
        let shares = nodeLoad.shares(limits)
        return !shares.mayGrow(shares.charged)
    }

    func publishUsage() {
        tenants.publishUsage(to: nodeLoad)
        // Finding the unused memory pauses the loop, which pays only if memory is needed.
        guard tenants.replicaMemory.hasShrunk, nodeLoad.memory > limits.memory / 2 else { return }
        if tenants.replicaMemory.schedule() { armIdleMemoryTimer() }
    }

    private func armIdleMemoryTimer() {
        _ = timers.schedule(
            at: now + ReplicaMemory.settleTime, token: 0, kind: TimerKind.idleMemory.rawValue)
    }

    func idleMemoryTimerFired() {
        guard tenants.replicaMemory.settle() else { return armIdleMemoryTimer() }
        host.forEachMachine { _, machine in machine.releaseIdleMemory() }
    }
}

extension MemoryShares {

    /// Publishes add only to the indexes of queues, so they stop only if those are the cause.
    fileprivate func stops(of account: TenantAccount) -> TenantAccount.Stops {
        let indexes = account[.queueIndexes]
        guard !mayGrow(account[.replicas] + indexes) else { return [] }
        let dominantBytes = max(charged / 4, budget)
        guard indexes > dominantBytes, !mayGrow(indexes) else { return .storedState }
        // At the limit, this node refuses its own publishers, and the others must do so too.
        return accountedPressure != .over
            ? [.storedState, .broadcasts] : [.storedState, .broadcasts, .publishes]
    }
}
