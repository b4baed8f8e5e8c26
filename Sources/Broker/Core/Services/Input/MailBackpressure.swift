import Base
import KV
import Policy

/// Decides which publishers wait because another loop or node is behind with this worker's mail.
///
/// A destination is behind while the bytes in transit to it exceed its window. Each tenant may then
/// add `WorkerLimits.mailTenantShare`, so only tenants that fill the window are paused. Nobody
/// waits for a destination that has stalled: its QoS 0 messages are dropped at
/// `WorkerLimits.crowdedBytes`, and the publishers' own windows bound the rest.
///
/// Owned by one worker. Holds one entry per destination that is behind or has waiting publishers.
///
/// Tenants share the rings, because one for each would break the order that acknowledgements need.
struct MailBackpressure {
    /// A worker that is behind, and the publishers that wait for it.
    private final class Destination {
        let address: WorkerAddress
        /// The bytes that each tenant has added since the window was last open.
        var added: [TenantSlot: Int] = [:]
        var waiting = TenantRotation<SessionRef>()
        /// The bytes in transit at the last review, and when they last fell.
        var inTransit: Int
        var progressAt: Instant
        var openedAt: Instant

        init(_ address: WorkerAddress, inTransit: Int, now: Instant) {
            self.address = address
            self.inTransit = inTransit
            progressAt = now
            openedAt = now
        }

        func isStalled(at now: Instant) -> Bool {
            now >= progressAt + WorkerLimits.windowBlockedMax
        }
    }

    private let node: NodeID
    private var destinations: [Destination] = []
    /// When `review` must next be called.
    private(set) var nextReview = Instant.distantFuture
    /// Whether a publisher waited for another loop of this node at the last review.
    private(set) var waitsForLoop = false

    init(node: NodeID) { self.node = node }

    var isEmpty: Bool { destinations.isEmpty }

    func isBehind(_ address: WorkerAddress, inTransit: Int) -> Bool {
        inTransit
            > (address.node == node ? WorkerLimits.loopMailWindow : WorkerLimits.linkMailWindow)
    }

    /// Records that a publisher has added `size` bytes for a destination that is behind. Returns
    /// true if the publisher must be paused until `review` returns it.
    mutating func add(
        _ size: Int, by session: SessionHandle, to address: WorkerAddress, inTransit: Int,
        now: Instant
    ) -> Bool {
        let known = destinations.first { $0.address == address }
        let destination = known ?? Destination(address, inTransit: inTransit, now: now)
        if known == nil { destinations.append(destination) }
        let tenant = session.pointee.tenant
        let added = destination.added[tenant, default: 0] + size
        destination.added[tenant] = added
        guard added > WorkerLimits.mailTenantShare, !destination.isStalled(at: now),
            session.pointee.phase == .live, !session.pointee.pause.isFor(.yield)
        else { return false }
        destination.waiting.append(session.ref, for: tenant)
        nextReview = min(nextReview, now + WorkerLimits.mailReviewInterval)
        return true
    }

    /// Returns the publishers that may continue.
    mutating func review(now: Instant, inTransit: (WorkerAddress) -> Int) -> [SessionRef] {
        var resumed: [SessionRef] = []
        var kept: [Destination] = []
        for destination in destinations {
            let bytes = inTransit(destination.address)
            let hasRoom = !isBehind(destination.address, inTransit: bytes)
            if hasRoom || bytes < destination.inTransit { destination.progressAt = now }
            destination.inTransit = bytes
            // Mail that no publisher can be paused for may keep the window full.
            let isOverdue = now >= destination.openedAt + WorkerLimits.windowBlockedMax
            if hasRoom || isOverdue || destination.isStalled(at: now) {
                destination.openedAt = now
                destination.added.removeAll(keepingCapacity: true)
                for _ in 0..<WorkerLimits.windowResumedPerTurn {
                    guard let next = destination.waiting.next() else { break }
                    resumed.append(next.element)
                }
            }
            if !hasRoom || !destination.waiting.isEmpty { kept.append(destination) }
        }
        destinations = kept
        let own = node
        waitsForLoop = kept.contains { !$0.waiting.isEmpty && $0.address.node == own }
        let isAwaited = kept.contains { !$0.waiting.isEmpty }
        nextReview = isAwaited ? now + WorkerLimits.mailReviewInterval : .distantFuture
        return resumed
    }

    /// For `Worker.checkInvariants`. It may include connections that have closed.
    var pausedConnections: [SessionRef] { destinations.flatMap(\.waiting.all) }
}
