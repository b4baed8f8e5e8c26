/// A client's leases that are published with QoS 2 or must be taken, in arrival order.
///
/// Their take commands may complete in any order, because a response can be lost and the groups can
/// be in different ranges. The messages are sent in arrival order. Owned by one worker; bounded by
/// the credit of the client's memberships.
final class OrderedLeaseQueue {
    private var leases: ArraySlice<GroupLease> = []

    func append(_ lease: GroupLease) {
        lease.line = self
        leases.append(lease)
    }

    func removeFirstIfSettled() -> GroupLease? {
        guard let first = leases.first, first.isGranted != nil else { return nil }
        first.line = nil
        leases.removeFirst()
        // An empty slice still holds its storage.
        if leases.isEmpty { leases = [] }
        return first
    }
}
