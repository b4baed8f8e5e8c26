import Base

/// This node's view of the replicated configuration. Shared by all threads.
///
/// ```
///   SystemMachine --publish--+-- rules and tenants unchanged ------------+--> snapshot
///                            +-- helper thread: parse rules and tenants -+
/// ```
/// Revisions come into force whole and in order, so a new user never logs in under older rules.
///
/// Reading takes a lock for a moment and never waits for another node. To change the
/// configuration, send `NodeRequest.changeConfiguration`. When that responds with `applied`, the
/// change is in `snapshot` and in force on this node.
package final class ConfigurationStore: Sendable {
    /// The maximum number of callers that wait for a revision.
    private static let waitersMax = 4_096

    /// One revision of the configuration, with what is derived from it.
    private struct View {
        var configuration: StoredConfiguration
        var isCurrent: Bool
        var rules = StoredRuleTables()

        func hasOtherSinks(than old: View) -> Bool {
            configuration.revision(of: .connector) != old.configuration.revision(of: .connector)
        }
    }

    private struct State {
        var view = View(configuration: StoredConfiguration(), isCurrent: false)
        /// The newest revision that waits for the helper thread. It replaces older ones.
        var pending: View?
        /// Whether the helper thread has work. Only that thread changes `view` meanwhile.
        var isPreparing = false
        var waiters: [(revision: UInt64, resume: @Sendable () -> Void)] = []
        var wakeLoops: @Sendable () -> Void = {}
        var admitsUsers = true
        var connectorsMax = StoredLimits.connectorsByDefault
        /// Numbered by `restrictionCount`.
        var restrictions = RestrictionLog()
    }

    /// The settings of all tenants, from the configuration file and from this store.
    package let tenants: TenantStore
    private let helper: BlockingPool?
    private let state = Guarded(State())
    private let restrictions = AtomicCells(count: 1)
    /// Not part of `state`, so that loops do not wait while a batch is measured.
    private let quota = Guarded(StoredQuota())
    private let memoryUse = Guarded<@Sendable () -> StoredQuota.Memory>({ .init() })

    /// `helper` must have one thread. Without it, `publish` parses on the caller's thread.
    package init(tenants: TenantStore = TenantStore(), helper: BlockingPool? = nil) {
        self.tenants = tenants
        self.helper = helper
    }

    // MARK: Reading

    /// The configuration that is in force. It may lack records until `isCurrent`.
    package var snapshot: StoredConfiguration { state.withLock { $0.view.configuration } }

    /// Whether `snapshot` has every change that was made before this process joined its cluster.
    /// Until then, no access may be granted from what `snapshot` contains or lacks. Never becomes
    /// false again, so read it before `snapshot`. Stays false on a node that starts without a
    /// quorum.
    package var isCurrent: Bool { state.withLock { $0.view.isCurrent } }

    package func syntax(of tenant: TenantName) -> TopicSyntax {
        TopicSyntax(tenant, tenants.settings(for: tenant), snapshot)
    }

    /// Whether this node's `authentication.order` lets stored users log in.
    package var admitsUsers: Bool {
        get { state.withLock { $0.admitsUsers } }
        set { state.withLock { $0.admitsUsers = newValue } }
    }

    /// This node's `sinks.countMax`.
    package var connectorsMax: Int {
        get { state.withLock { $0.connectorsMax } }
        set { state.withLock { $0.connectorsMax = newValue } }
    }

    package var ruleTables: StoredRuleTables { state.withLock { $0.view.rules } }

    /// Increases after each change that may take access away from a connected client, and at the
    /// end of a purge.
    package var restrictionCount: UInt64 { restrictions.acquire(0) }

    /// The tenants that the changes since `restrictionCount` was `count` concern, or nil for all.
    package func restrictedTenants(since count: UInt64) -> [TenantName]? {
        state.withLock { $0.restrictions.tenants(after: count) }
    }

    /// The same for the clients within those tenants.
    package func restrictedNames(since count: UInt64) -> [RestrictedName]? {
        state.withLock { $0.restrictions.names(after: count) }
    }

    /// Why a tenant's settings conflict with each other or with this node's configuration file; nil
    /// if they can be stored.
    package func problem(with tenant: StoredTenant) -> String? {
        tenants.snapshot(of: tenant.name).conflict(of: tenant.settings, for: tenant.name)
    }

    /// Calls `resume` once the revision is in force, on any thread and possibly at once. Returns
    /// false, and never calls it, if too many callers are waiting.
    package func wait(for revision: UInt64, _ resume: @escaping @Sendable () -> Void) -> Bool {
        let (isReached, isWaiting) = state.withLock { state in
            if state.view.configuration.revision >= revision { return (true, false) }
            guard state.waiters.count < Self.waitersMax else { return (false, false) }
            state.waiters.append((revision, resume))
            return (false, true)
        }
        if isReached { resume() }
        return isReached || isWaiting
    }

    // MARK: Quotas

    /// Sets how to learn the node's memory use.
    package func measureMemory(with measure: @escaping @Sendable () -> StoredQuota.Memory) {
        memoryUse.withLock { $0 = measure }
    }

    /// Checks a batch that is about to be proposed. Call `finish` when it has a result.
    package func admit(
        _ batch: [StoredChange], isTenantKey: Bool
    ) throws(StoredQuota.Refusal) -> StoredQuota.Growth {
        let memory = memoryUse.withLock { $0 }()
        // The snapshot is taken under the lock, so a batch counts as pending, as stored or as both.
        return try quota.withLock { quota in
            Result { () throws(StoredQuota.Refusal) in
                try quota.admit(batch, to: snapshot, isTenantKey: isTenantKey, memory) {
                    tenants.settings(for: $0).totalStoredRecordBytes
                }
            }
        }.get()
    }

    package func finish(_ growth: StoredQuota.Growth) { quota.withLock { $0.finish(growth) } }

    // MARK: Updating

    /// Sets how to wake the loops, which notice a change only when they run a turn.
    package func connect(wakeLoops: @escaping @Sendable () -> Void) {
        state.withLock { $0.wakeLoops = wakeLoops }
    }

    /// Increments `restrictionCount` for a change that concerns these tenants, or with nil all.
    package func recordRestriction(of tenants: [TenantName]?, named: [RestrictedName]? = nil) {
        state.withLock { state in
            let count = restrictions.load(0) + 1
            if tenants == nil { state.restrictions.add(count, for: nil, named: named) }
            for tenant in tenants ?? [] { state.restrictions.add(count, for: tenant, named: named) }
            restrictions.publish(0, count)
        }
    }

    /// Puts a new state of the local replica into force. Called only by the replica's loop.
    package func publish(_ configuration: StoredConfiguration, isCurrent: Bool) {
        var view = View(configuration: configuration, isCurrent: isCurrent)
        let (needsHelper, wasPreparing) = state.withLock { state in
            let old = state.view.configuration.revisions
            let needsHelper =
                state.isPreparing || old[.rules] != configuration.revisions[.rules]
                || old[.tenant] != configuration.revisions[.tenant]
                || old[.deletedTenant] != configuration.revisions[.deletedTenant]
            view.rules = state.view.rules
            defer { state.isPreparing = needsHelper }
            if needsHelper { state.pending = view }
            return (needsHelper, state.isPreparing)
        }
        guard needsHelper else { return install(view) }
        guard !wasPreparing else { return }
        if helper?.submit({ self.preparePending() }) != true { preparePending() }
    }

    private func preparePending() {
        while let (new, old) = takePending() {
            var view = new
            let revisions = view.configuration.revisions
            view.rules =
                revisions[.rules] == old.rules.revision
                ? old.rules : StoredRuleTables(view.configuration, reusing: old.rules)
            if revisions[.tenant] != old.configuration.revisions[.tenant] {
                tenants.replaceStored(view.configuration.tenantChanges(since: old.configuration))
            }
            if revisions[.deletedTenant] != old.configuration.revisions[.deletedTenant] {
                tenants.replaceDeleted(view.configuration.deletionChanges(since: old.configuration))
            }
            install(view)
        }
    }

    private func takePending() -> (new: View, old: View)? {
        state.withLock { state in
            state.isPreparing = state.pending != nil
            return state.pending.take().map { ($0, state.view) }
        }
    }

    private func install(_ view: View) {
        let revision = view.configuration.revision
        // The old view may be large, so it is returned and freed outside the lock.
        let (old, resumed, wakeLoops) = state.withLock { state in
            let old = state.view
            state.view = view
            state.view.isCurrent = view.isCurrent || old.isCurrent
            // Under the lock, so that no loop becomes ready before it can notice the sinks.
            if view.hasOtherSinks(than: old) { tenants.announceSinks() }
            let resumed = state.waiters.filter { $0.revision <= revision }
            state.waiters.removeAll { $0.revision <= revision }
            return (old, resumed, state.wakeLoops)
        }
        let (before, after) = (old.configuration.revisions, view.configuration.revisions)
        let isRestricted = before.restriction != after.restriction
        if isRestricted {
            // A recovery can lead back to an older revision.
            let log = after.restriction < before.restriction ? nil : view.configuration.restrictions
            recordRestriction(
                of: log?.tenants(after: before.restriction),
                named: log?.names(after: before.restriction))
        } else if before[.purge] != after[.purge] {
            // No client loses access, but the loops must notice the end of a purge.
            recordRestriction(of: [], named: [])
        }
        let hasChanged =
            isRestricted || before[.tenant] != after[.tenant] || view.hasOtherSinks(than: old)
        if hasChanged || view.isCurrent && !old.isCurrent { wakeLoops() }
        for waiter in resumed { waiter.resume() }
    }
}
