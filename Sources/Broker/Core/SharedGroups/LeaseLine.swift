/// The QoS 2 leases of a client that is in several groups, in the order of their arrival.
///
/// Their takes are committed in different ranges and may end in any order. The messages leave in
/// this one. Owned by one worker; bounded by the credit of the client's memberships.
final class LeaseLine {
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
