/// The successive policies of one tenant, by the revisions of the cluster's configuration.
///
/// A change that is retried has an uncertain revision, so two policies can be possible at one.
final class PolicyHistory {
    private struct Entry {
        let policy: TenantPolicy
        /// It was not in force before this revision.
        let earliest: UInt64
        /// No earlier policy was in force from this revision on.
        let latest: UInt64
    }

    /// Set while a change is being stored. `possible` may then lack a policy that a node has.
    var isChanging = false
    private var entries: [Entry]

    init(_ policy: TenantPolicy) { entries = [Entry(policy: policy, earliest: 0, latest: 0)] }

    var newest: TenantPolicy { entries[entries.count - 1].policy }

    func append(_ policy: TenantPolicy, between earliest: UInt64, and latest: UInt64) {
        entries.append(Entry(policy: policy, earliest: earliest, latest: latest))
    }

    /// The policies that a node may have had, from one revision through another.
    func possible(from first: UInt64, through last: UInt64) -> [TenantPolicy] {
        let start = entries.lastIndex { $0.latest <= first } ?? 0
        return entries[start...].filter { $0.earliest <= max(first, last) }.map(\.policy)
    }
}
