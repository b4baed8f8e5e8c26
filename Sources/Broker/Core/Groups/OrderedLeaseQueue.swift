/// The QoS 2 leases of a client that is in several shared groups, in arrival order.
///
/// Their take commands are committed in different ranges and may complete in any order, but the
/// messages are sent in arrival order. Owned by one worker; bounded by the credit of the client's
/// memberships.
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
