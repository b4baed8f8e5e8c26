import Policy

/// Divides the API requests in progress on a node, and the memory of their bodies.
///
/// ```
///   monitoring      /metrics and the cluster's metrics         divided by key
///   administration  admin keys without a tenant, unless they publish
///   shared          everything else                            divided by tenant, or else by key
/// ```
/// In a divided pool, an owner gets more only while it holds less than is free. So it can take
/// half of the pool at most, and the largest owners are refused first. Health checks need no slot,
/// and neither do the requests in the `RequestTable`.
struct RequestSlots: Sendable {
    enum Pool: Hashable, Sendable {
        case monitoring
        case administration
        case shared
    }

    /// Whom a request is counted against.
    struct Owner: Hashable, Sendable {
        let pool: Pool
        private let tenant: TenantName?
        private let key: String

        init(_ caller: Caller, _ route: Route) {
            // A publish can wait for a slow subscriber until it times out.
            let administers = caller.tenant == nil && caller.role == .admin && !route.isPublish
            pool = route.isMetrics ? .monitoring : administers ? .administration : .shared
            tenant = caller.tenant
            key = caller.tenant == nil ? caller.name : ""
        }
    }

    /// The use of one resource, by pool and by owner. Has no entry for an owner without use.
    private struct Use: Sendable {
        private var byPool: [Pool: Int] = [:]
        private var byOwner: [Owner: Int] = [:]

        var total: Int { byPool.values.reduce(0, +) }

        mutating func take(_ amount: Int, for owner: Owner, capacity: Int) -> Bool {
            let free = capacity - byPool[owner.pool, default: 0]
            let held = owner.pool == .administration ? 0 : byOwner[owner, default: 0]
            guard held < free else { return false }
            add(amount, for: owner)
            return true
        }

        mutating func add(_ amount: Int, for owner: Owner) {
            byPool[owner.pool, default: 0] += amount
            let held = byOwner[owner, default: 0] + amount
            byOwner[owner] = held > 0 ? held : nil
        }
    }

    private var requests = Use()
    private var bodyBytes = Use()
    private var largeBytes = Use()

    var openCount: Int { requests.total }

    /// Returns false if the owner may have no more requests in progress.
    mutating func begin(_ owner: Owner) -> Bool {
        let capacity =
            switch owner.pool {
            case .monitoring: AdminLimits.metricsRequestsMax
            case .administration: AdminLimits.requestsMax
            case .shared: AdminLimits.sharedRequestsMax
            }
        return requests.take(1, for: owner, capacity: capacity)
    }

    /// Counts more of a body. Returns false if the owner's bodies may take no more memory. An owner
    /// that is alone always has room for two bodies of `bodyBytesMax`.
    mutating func receive(_ byteCount: Int, for owner: Owner, bodyBytesMax: Int) -> Bool {
        let capacity = max(AdminLimits.openBodyBytesMax, 4 * bodyBytesMax)
        return bodyBytes.take(byteCount, for: owner, capacity: capacity)
    }

    /// Counts a whole large body, of any size if the owner has room at all.
    mutating func takeLarge(_ byteCount: Int, for owner: Owner, capacity: Int) -> Bool {
        largeBytes.take(byteCount, for: owner, capacity: capacity)
    }

    mutating func releaseLarge(_ byteCount: Int, for owner: Owner) {
        largeBytes.add(-byteCount, for: owner)
    }

    /// Ends a request, for which `receive` has counted `byteCount` bytes.
    mutating func end(_ owner: Owner, byteCount: Int) {
        requests.add(-1, for: owner)
        bodyBytes.add(-byteCount, for: owner)
    }
}
