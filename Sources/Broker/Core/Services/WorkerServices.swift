import Base
import Cluster
import Dist
import Inbox
import KV
import MQTT
import Retain

/// The lowest layer of a `Worker`: the services and the tables that all other layers use.
///
/// It owns the clock, the timers, the tenants, the sessions with their input and output, the
/// events, the operations in flight and the accounts of memory. Unlike the state of a higher layer,
/// these components may be used from above. It calls the shell, and `UpperLayers` to close a
/// connection.
///
/// Confined to the worker's loop. Bounded by the limits of its components.
final class WorkerServices {
    /// The shell owns the worker and outlives it. The message path uses `withPort`, which avoids
    /// reference counting.
    let shell: UnownedPort
    /// The worker sets it once, at the end of its initializer.
    var upperLayers: UnownedUpperLayers?
    let options: WorkerOptions
    let hash: TableHash
    var random: SeededRandom
    var timers: TimerWheel
    var metrics = WorkerMetrics()
    var clock: TurnClock
    var sessions: LocalSessionTable
    var input: InputScheduler
    var output: OutputWriter
    var tenants: TenantRegistry
    var events: EventReporter
    var operations = PendingOperations()

    // Ranges and the cluster.
    let sendBuffer: SendBuffer
    let client: RangeClient
    let host: RangeHost
    var cluster = ClusterCoordinator()

    // The node.
    var overload: OverloadController
    var storageReads = StorageReads()
    var sharedRecords = SharedRecords()
    var draining = DrainController()
    var sweep = SettingsSweep()
    var largePackets = LargePacketGate()
    let attachments: AttachedFrames
    /// A payload of this size is large.
    let largeBytesMin: Int
    /// When the earliest timer of kind `largeRecords` fires.
    var largeReviewAt = Instant.distantFuture
    /// `reviewOffers` does nothing before this time.
    var offersReviewAt = Instant.zero
    var mailAllowance = MailAllowance()
    /// Keep-alive and write timeouts are deferred until this instant: after a stall of the loop,
    /// client packets may still be unread. See `WorkerLimits.stallGracePeriod`.
    var timeoutsDeferredUntil = Instant.zero

    // The tables that several layers change.
    var filters: FilterTable
    /// Counts the unsubscriptions of live clean sessions, so that a receiver list can be validated.
    var unsubscriptions: UInt64 = 0
    /// The filters that are being changed, and the connections whose next packet changes more.
    var subscribing = TenantWindows<SubscriptionWork>(limit: WorkerLimits.subscribingFiltersMax)
    let inserts = InsertBatches()
    var cleanBackpressure = CleanSessionBackpressure()
    var isolation = SubscriberIsolation()
    var groupAcknowledgements = GroupAcknowledgements()
    var replays = ReplayTable()
    var failedBatches = FailedBatches()

    init(port: any WorkerPort, options: WorkerOptions, parts: WorkerParts) {
        shell = UnownedPort(port)
        self.options = options
        hash = TableHash(seed: options.seed)
        var random = SeededRandom(seed: options.seed ^ 0x5EED)
        sessions = LocalSessionTable(seed: random.next())
        self.random = random
        timers = TimerWheel(now: parts.now)
        clock = TurnClock(
            now: parts.now, wallTime: parts.wallTime,
            parts.host.clock ?? NodeClock(parts.wallTime, at: parts.now))
        input = InputScheduler(
            turnDeliveries: options.fanOut.turnDeliveries, node: options.address.node,
            wakeUps: options.wakeUps)
        output = OutputWriter(port)
        tenants = TenantRegistry(options, ledger: parts.usage, hash: hash)
        events = EventReporter(wanted: options.wantedEvents, startedAt: parts.wallTime)
        sendBuffer = parts.sendBuffer
        client = parts.client
        host = parts.host
        overload = OverloadController(options)
        filters = FilterTable(seed: options.seed)
        attachments = AttachedFrames(on: options.address.node, parts.sendBuffer)
        largeBytesMin = max(options.load.large.bytesMin, WorkerLimits.sharedPayloadMin)
        sendBuffer.large = options.load.large
        sendBuffer.offers = RecordOffers(
            node: options.address.node, era: options.epoch.rawValue, workers: host.workers)
        host.unhandledMail = { [shell] address in shell.use { $0.mailInTransit(to: address) } }
    }

    var port: any WorkerPort { shell.use { $0 } }
    var address: WorkerAddress { options.address }
    var epoch: LivenessEpoch { options.epoch }
    var now: Instant { clock.now }
    var wallTime: WallTime { clock.wallTime }
    var messageTime: WallTime { clock.messageTime }
    var limits: NodeLimits { overload.limits }
    var nodeLoad: NodeLoad { options.load }

    @inline(__always)
    var nextDeadline: Instant {
        min(
            min(timers.nextDeadline, draining.nextDeadline), input.mail.nextReview,
            min(subscribing.nextDeadline(now: now), storageReads.nextDeadline(now: now)))
    }

    @inline(__always)
    func withPort<Result>(_ body: (any WorkerPort) -> Result) -> Result {
        shell.use(body)
    }

    /// Makes one of the few calls that go to a higher layer.
    @inline(__always)
    func callUp<Result>(_ body: (any UpperLayers) -> Result) -> Result {
        guard let upperLayers else { invariantFailed("a layer is used before it has its worker") }
        return upperLayers.use(body)
    }
}
