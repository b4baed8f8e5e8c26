import Base
import Dist
import Inbox
import KV

/// Takes a message from any entrance to all of its receivers, and tells its publisher the outcome.
///
/// It owns the route cache, the order of each publisher's messages, the trackers of publishes in
/// flight, the fan-outs and the outboxes. It calls `WorkerServices`, `AccessChecker` and
/// `Deliverer`. It calls `UpperLayers` to deliver to a group's member, and to report the inserts
/// and publishes that a higher layer has asked for.
///
/// Confined to the worker's loop. Bounded by `WorkerLimits`, `FanOutLimits` and the tenants'
/// windows.
final class PublishRouter {
    let services: WorkerServices
    let accessChecker: AccessChecker
    let deliverer: Deliverer
    // Those of `services`, through which they would be retained for every call.
    let sendBuffer: SendBuffer
    let client: RangeClient
    let host: RangeHost
    let inserts: InsertBatches
    let nodeLoad: NodeLoad

    // Incoming publishes.
    var publisherNames = PublisherNames()
    var run = RepeatedPublishCache()
    let packetIDOffsets = PacketIDOffsets()
    /// A copy of the forwarded properties, if they are not contiguous in their packet.
    var gathered = ByteWriter(capacity: 256)
    /// The topic name of the current publish, if it uses a topic alias.
    var aliasTopic = ByteWriter(capacity: 256)

    // Routes and order.
    var routing: RouteResolver
    var routeLease: RouteLease
    var allTenantsSinks = AllTenantsSinks()
    var lines = PublishLines()
    var departures = Departures()
    var retained: RetainedSequencer

    // Fan-out.
    var trackers = PublishTrackerTable()
    var merging = MergeTable()
    var awaited = AwaitedDeliveries()
    /// Messages with many receivers, which are delivered in slices; see
    /// `PublishRouter+FanOutSlices`.
    var fanOuts: FanOutQueues
    /// A message with more receivers may need slices. It is `FanOutLimits.receiversAtOnce`, or 0
    /// while `fanOuts` is not empty.
    var sliceAbove: Int
    var deferred = DeferredDeliveries()
    var seenSources: SeenSources
    let survey: SourceSurvey

    // Backpressure.
    var storedBackpressure = StoredBackpressure()
    var pausedPublishers = PausedPublishers()

    // Persistent sessions and shared groups.
    /// A buffer that is reused for each message, and empty between messages.
    var receiverList: [StoredReceiver] = []
    /// One queue for each publisher whose outbox this worker fans out.
    var outboxQueues: OutboxDispatchQueues
    var wills: WillDispatch
    var willSearcher: WillSearcher
    /// False only if `retained` and `willSearcher` are idle, so that most turns skip both.
    var awaitsWorkers = false
    var groupOrder: GroupOrder
    var groupReturns = GroupReturnTable()
    private(set) lazy var handOvers = HandOverLines(self)
    let direct: DirectRouter

    init(_ services: WorkerServices, _ accessChecker: AccessChecker, _ deliverer: Deliverer) {
        self.services = services
        self.accessChecker = accessChecker
        self.deliverer = deliverer
        sendBuffer = services.sendBuffer
        client = services.client
        host = services.host
        inserts = services.inserts
        nodeLoad = services.nodeLoad
        let options = services.options
        routing = RouteResolver(
            address: options.address, patches: options.routePatches, seed: options.seed)
        routeLease = RouteLease(isClustered: options.isClustered)
        retained = RetainedSequencer(services)
        fanOuts = FanOutQueues(options.fanOut)
        sliceAbove = options.fanOut.receiversAtOnce
        groupOrder = GroupOrder(hash: services.hash)
        wills = WillDispatch(startedAt: services.messageTime)
        willSearcher = WillSearcher(services)
        seenSources = SeenSources(generationMax: options.fanOut.deduplication.seenSourcesKept)
        survey = SourceSurvey(services)
        outboxQueues = OutboxDispatchQueues(keptMax: options.fanOut.deduplication.outboxQueuesKept)
        direct = DirectRouter(services, deliverer.direct)
        direct.router = self
        client.splitter = self
        adoptSinks(isCurrent: false)
    }
}
