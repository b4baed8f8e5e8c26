import Base
import KV

/// Takes a connection from accept to close, and passes its packets to the layers below.
///
/// It owns what a connection can wait in: the queues of CONNECTs, uploads and takeovers. It may
/// call every other layer, and makes no upward call.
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
    // Those of `services`, through which they would be retained for every call.
    let sendBuffer: SendBuffer
    let client: RangeClient
    let host: RangeHost
    let nodeLoad: NodeLoad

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
        sendBuffer = services.sendBuffer
        client = services.client
        host = services.host
        nodeLoad = services.nodeLoad
        flapping = FlapDetector(services, accessChecker)
        uploads = Uploads(nodeLoad)
    }

    @inline(__always)
    var hasEvictions: Bool { !evictions.isEmpty }

    @inline(__always)
    var needsTurn: Bool {
        hasEvictions && evictions.needsTurn(services.sessions, now: services.now)
    }

    @inline(__always)
    var nextDeadline: Instant {
        min(evictions.nextDeadline, uploads.nextReview, connecting.nextDeadline(now: services.now))
    }

    /// Called when a claim or an attach has its response, which makes room for another CONNECT.
    func release(_ charge: inout WindowCharge) { connecting.release(&charge) }

    var pauseOwners: [PauseOwner] {
        var changing = packetOrder.pausedConnections
        for case .packet(let session) in services.subscribing.allWaiters {
            changing.append(session)
        }
        let uploading = uploads.pausedConnections + services.largePackets.pausedConnections
        return [
            PauseOwner(.subscriptionChange, "a subscription change", changing),
            PauseOwner(.largePacket, "a large packet", uploading),
        ]
    }

    func findLeftovers(_ findings: inout Findings) {
        connecting.findLeftovers(&findings)
        uploads.findLeftovers(&findings)
        readProgress.findLeftovers(&findings)
    }
}
