import Base

/// The leaders that have granted a worker its cache leases, and whether all route responses came
/// from them.
///
/// Only a grantor's response may be cached. Another replica may lack a change whose invalidation
/// the worker has already acknowledged.
///
/// Owned by a `RangeClient`. One entry for each `dist` range at most.
package struct CacheGrantors {
    private var grantors: [RangeID: (address: WorkerAddress, until: Instant)] = [:]
    /// The number of route responses so far that came from another replica than the grantor.
    package private(set) var otherResponses: UInt64 = 0

    package init() {}

    package mutating func record(_ address: WorkerAddress, of range: RangeID, until: Instant) {
        grantors[range] = (address, until)
    }

    /// Returns nil once the lease has expired, because the grantor may have died.
    package func grantor(of range: RangeID, at now: Instant) -> WorkerAddress? {
        guard let known = grantors[range], now < known.until else { return nil }
        return known.address
    }

    package mutating func recordResponse(of range: RangeID, _ sender: WorkerAddress) {
        if range.store == .dist, grantors[range]?.address != sender { otherResponses &+= 1 }
    }

    /// Called when `address` has responded that it does not serve the range.
    mutating func forget(_ address: WorkerAddress, of range: RangeID) {
        if grantors[range]?.address == address { grantors[range] = nil }
    }
}
