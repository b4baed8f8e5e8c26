import Base
import KV

/// Sends the retained messages that match a new subscription.
///
/// It owns the queues in which replays wait for their turn. It calls the layers from
/// `WorkerServices` to `PublishRouter`, and `UpperLayers` when a client has room again.
///
/// Confined to the worker's loop. Bounded by the sessions' filters and the tenants' windows.
final class RetainedReplayer {
    let services: WorkerServices
    let deliverer: Deliverer
    let router: PublishRouter
    // Those of `services`, through which they would be retained for every call.
    let sendBuffer: SendBuffer
    let client: RangeClient
    let host: RangeHost
    let inserts: InsertBatches

    /// Replays from a range on this worker. They share one budget of visits at the end of the turn.
    var localPages = TenantRotation<ReplayTask>()
    /// The pages that other workers are searching for, and the replays that wait to ask.
    var pageQueries = TenantWindows<ReplayTask>(limit: WorkerLimits.replayQueriesMax)
    var pageSizes = PageSizes()
    var sharedReplays = SharedReplays()

    init(_ services: WorkerServices, _ deliverer: Deliverer, _ router: PublishRouter) {
        self.services = services
        self.deliverer = deliverer
        self.router = router
        sendBuffer = services.sendBuffer
        client = services.client
        host = services.host
        inserts = services.inserts
    }

    /// Returns true if more work is ready.
    @inline(__always)
    func endTurn() -> Bool {
        let hasMore = (!localPages.isEmpty || pageQueries.hasWaiters) && advanceReplays()
        // One command then stores the progress of all pages of this turn.
        if services.replays.hasChanges { keepChangedReplays() }
        return hasMore
    }

    @inline(__always)
    var nextDeadline: Instant { pageQueries.nextDeadline(now: services.now) }

    /// Called when a connection ends.
    func leave(_ session: SessionHandle) {
        _ = abandonProbes(session)
        suspendReplays(session)
        services.replays.remove(session)
    }
}
