import Base
import Inbox
import KV

/// Carries out SUBSCRIBE and UNSUBSCRIBE, from the packet to the routes and the response.
///
/// It owns the readers of streams and the reviews of resumed sessions. It calls the layers from
/// `WorkerServices` to `RetainedReplayer`, and `UpperLayers` to send the CONNACK that has waited
/// for automatic subscriptions.
///
/// Confined to the worker's loop. Bounded by `WorkerLimits.subscribingFiltersMax` for each tenant.
final class SubscriptionHandler {
    let services: WorkerServices
    let accessChecker: AccessChecker
    let deliverer: Deliverer
    let router: PublishRouter
    let groupHandler: GroupHandler
    let replayer: RetainedReplayer

    /// Nil until the first replay of a stream.
    private(set) var streams: StreamReaders?
    private let reviewer: SubscriptionReviewer

    init(
        _ services: WorkerServices, _ accessChecker: AccessChecker, _ deliverer: Deliverer,
        _ router: PublishRouter, _ groupHandler: GroupHandler, _ replayer: RetainedReplayer
    ) {
        self.services = services
        self.accessChecker = accessChecker
        self.deliverer = deliverer
        self.router = router
        self.groupHandler = groupHandler
        self.replayer = replayer
        reviewer = SubscriptionReviewer(services, accessChecker, deliverer, groupHandler)
    }

    func streamReaders() -> StreamReaders {
        let readers = streams ?? StreamReaders(self)
        streams = readers
        return readers
    }

    /// Called when a connection has attached to its persistent session.
    func reviewSubscriptions(of attachment: AttachResult, _ session: SessionHandle) {
        guard session.pointee.access?.isAsked == true,
            attachment.hasMoreSubscriptions || attachment.hasReplays
                || attachment.queuedMessages > 0
                || !attachment.subscriptions.allSatisfy(\.isFromAPI)
        else { return }
        reviewer.add(session, attachment)
    }

    /// Called when a connection ends.
    func leave(_ session: SessionHandle) {
        streams?.remove(session.ref)
        for slot in session.pointee.filters.array { dropFilter(slot, session) }
        session.pointee.filters.removeAll()
    }
}
