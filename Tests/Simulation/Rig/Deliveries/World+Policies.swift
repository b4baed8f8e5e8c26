import Policy

/// Changes what a tenant's clients may do, and tells `DeliveryChecker`. Each method waits.
extension World {
    /// The full form of a workload's topic or filter, for the API and for definitions.
    func fullName(_ name: String, in tenant: TenantName) -> String {
        rig.traits[tenant] == nil ? name : Trait.site + name
    }

    /// `change` also stores the policy, and returns the revision with which every node has it.
    func changePolicy(of tenant: TenantName, _ change: (inout TenantPolicy) -> UInt64) {
        withHistory(of: tenant) { history in
            var policy = history.newest
            let earliest = nextRevision
            let revision = change(&policy)
            history.append(policy, between: min(earliest, revision), and: revision)
        }
    }

    func changeRules(of tenant: TenantName, _ change: (inout TenantPolicy) -> Void) {
        changePolicy(of: tenant) {
            change(&$0)
            return store(StoredRules(tenant: tenant, text: $0.ruleText))
        }
    }

    /// Stores the tombstone. `complete` gets its revision, and returns once it is gone.
    func purge(_ purge: StoredPurge, _ complete: (UInt64) -> Void) {
        withHistory(of: purge.tenant) { history in
            var (during, after) = (history.newest, history.newest)
            during.purge = purge
            if purge.user == nil {
                after = TenantPolicy(during.traits)
                after.deletedAt = now
            }
            let earliest = nextRevision
            let settings = purge.user == nil ? [StoredChange.delete(.tenant(purge.tenant))] : []
            let revision = store(purge, at: purge.key, with: settings)
            complete(revision)
            let end = nextRevision - 1
            awaitRevision(end)
            history.append(during, between: earliest, and: revision)
            // After a lost response, the cluster may have completed an earlier tombstone by itself.
            history.append(after, between: earliest + 1, and: end)
        }
    }

    private var nextRevision: UInt64 {
        1 + (members.map { rig.configuration(of: $0).snapshot.revision }.max() ?? 0)
    }

    private func withHistory(of tenant: TenantName, _ body: (PolicyHistory) -> Void) {
        guard let history = policies[tenant] else { return fail("\(tenant) has no policy") }
        while history.isChanging, !isOver { wait(100) }
        rig.stampsRevisions = true
        history.isChanging = true
        body(history)
        history.isChanging = false
    }
}
