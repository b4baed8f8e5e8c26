import Base

/// Takes a connection from accept to close, and passes its packets to the layers below.
///
/// It owns what a connection can wait in: the queues of CONNECTs, uploads and takeovers. It may call
/// every other layer, and makes no upward call.
///
/// Confined to the worker's loop. Bounded by the node's connection limit and by `limits.memory`.
final class ConnectionHandler {
    let services: WorkerServices
    let accessChecker: AccessChecker
    let deliverer: Deliverer
    let router: PublishRouter
    let groupHandler: GroupHandler
    let replayer: RetainedReplayer
    let subscriptionHandler: SubscriptionHandler
    var connecting = ConnectQueue()
    let flapping: FlapDetector
    var redirector = ConnectRedirector()
    /// The number of Server References so far.
    var referenceTurn: UInt64 = 0
    var uploads: Uploads
    var packetOrder = PacketOrder()
    var evictions = EvictionQueue()
    var readProgress = ReadProgress()

    init(
        _ services: WorkerServices, _ accessChecker: AccessChecker, _ deliverer: Deliverer,
        _ router: PublishRouter, _ groupHandler: GroupHandler, _ replayer: RetainedReplayer,
        _ subscriptionHandler: SubscriptionHandler
    ) {
        self.services = services
        self.accessChecker = accessChecker
        self.deliverer = deliverer
        self.router = router
        self.groupHandler = groupHandler
        self.replayer = replayer
        self.subscriptionHandler = subscriptionHandler
        flapping = FlapDetector(services, accessChecker)
        uploads = Uploads(services.nodeLoad)
    }
}
