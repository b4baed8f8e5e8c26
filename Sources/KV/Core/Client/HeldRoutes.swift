import Base

/// The routes whose commands wait to share a log write with later ones.
///
/// A route is held only while all its waiting commands may wait. Any other request to its range
/// takes them along, so no order changes. At the earliest deadline all routes are released, which
/// lets them share a sync.
///
/// Owned by a `RangeClient`. It lists a route at most once.
struct HeldRoutes {
    /// A route's part in the list.
    struct Marks {
        fileprivate var isListed = false
        fileprivate(set) var isHeld = false

        mutating func release() { isHeld = false }
    }

    /// More bytes gain little from waiting.
    private static var bytesMax: Int { 16 << 10 }

    private var routes: [ClientRoute] = []
    /// `distantFuture` if no route is listed.
    private(set) var deadline = Instant.distantFuture

    /// Lets the route's newest command wait. Returns false if the route must be sent in this turn.
    /// `isOnly` tells whether no other command waits.
    mutating func hold(_ route: ClientRoute, isOnly: Bool, until time: Instant) -> Bool {
        guard route.hold.isHeld || isOnly && !route.isDirty, route.waitingBytes < Self.bytesMax
        else { return false }
        if !route.hold.isListed { routes.append(route) }
        route.hold = Marks(isListed: true, isHeld: true)
        deadline = min(deadline, time)
        return true
    }

    /// Returns the next route that is still held, or nil when the list is empty.
    mutating func takeNext() -> ClientRoute? {
        while let route = routes.popLast() {
            route.hold.isListed = false
            if route.hold.isHeld { return route }
        }
        deadline = .distantFuture
        return nil
    }
}
