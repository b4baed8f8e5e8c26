import Inbox

/// The fixed limits of one worker, each with its purpose. Totals for connections and tenants are
/// settings; these constants bound everything that no setting covers.
package enum WorkerLimits {
    /// The maximum number of connections on one worker, including those not yet authenticated.
    package static let connectionsMax = 1 << 21
    /// Seconds from accept to CONNACK, handshakes included.
    package static let connectTimeoutSeconds = 20
    /// The number of one tenant's CONNECTs that may wait for the inbox ranges on a worker. Further
    /// ones wait in the worker, where they cause no retries and delay no messages or leases.
    package static let connectingMax = 128
    /// The work of one turn: timers that fire, elements of a `DelayedList` or group members whose
    /// credit is resent, and connections that are announced to a new inbox leader.
    package static let timersPerTurn = 1_024
    package static let delayedPerTurn = 1_024
    package static let announcedPerTurn = 2_048
    /// A timeout that closes its connection counts as this many further timers. It causes socket
    /// events, which must not arise faster than the loop handles them.
    package static let timersPerClose = 15
    /// The cells of the session table that a scan may pass over in one turn.
    package static let skippedPerTurn = 16_384
    /// The delay of a timer that continues long work in a later turn.
    package static let sliceInterval = Duration.microseconds(1)
    /// The number of retries and their interval for a claim on a client id that another user holds.
    /// The id may be about to be released, so the client is rejected only after these retries.
    package static let claimRetriesMax: UInt8 = 10
    package static let claimRetryAfter = Duration.milliseconds(50)
    /// The bounds, in seconds, on how long a will is postponed after a shutdown while its client
    /// can reconnect. The delay is 1.5 times the keep alive, clamped to this range.
    package static let postponedWillSeconds: ClosedRange<UInt16> = 5...90
    /// If timers fire at least this late, the worker assumes that its process or host was stalled.
    package static let stallThreshold = Duration.milliseconds(500)
    /// Keep alive timeouts are deferred for this long after a stall.
    package static let stallGracePeriod = Duration.seconds(1)
    /// How long a loop counts as lagging after a turn that took too long.
    package static let lateTime = Duration.seconds(1)
    /// The interval between memory checks under memory pressure. Publishers are paused for this
    /// long.
    package static let overloadInterval = Duration.milliseconds(100)
    /// The maximum number of slow readers that each memory check disconnects while memory is
    /// exhausted.
    package static let shedPerCheck = 64
    /// The interval at which buffers are measured while any exist, and the outputs measured at
    /// once.
    package static let memoryReviewInterval = Duration.milliseconds(50)
    package static let backlogsPerReview = 4_096
    /// A tenant that may not grow can still resume a session with a will of this size.
    package static let resumedWillBytesMax = 4 << 10
    /// The memory of a clean session's subscription on its worker, besides the filter.
    static let subscriptionBytes = 32
    /// The bytes of backlogs that one tenant's sessions may be fetching from storage on a worker.
    package static let storageReadBytesMax = 2 << 20
    /// How long the replays of one large retained message are collected for one insert.
    package static let sharedReplayDelay = Duration.milliseconds(500)
    /// Unsent output bytes above which QoS 1 and 2 messages wait in the session's queue.
    package static let outputHighWatermark = 1 << 20
    /// Unsent output bytes up to which QoS 0 is kept at any read rate, so that a client that pauses
    /// for some seconds loses nothing.
    package static let burstBytesMin = 4 << 20
    /// Beyond that, QoS 0 is dropped for a client that needs longer than this for its backlog.
    package static let burstSecondsMax = 10
    /// Unsent output bytes above which a client is not read until its output has drained. This is
    /// the only bound on queued responses. A burst of QoS 0 messages raises it.
    package static let outputHeldMax = 8 << 20
    /// Payloads of at least this size are sent by reference, so that receivers share one copy.
    package static let sharedPayloadMin = 8 << 10
    /// A payload of at least this size for a single receiver is sent straight from the input
    /// buffer. The system call costs less than the copy that waiting for the turn's end would need.
    package static let directPayloadMin = 32 << 10
    /// The maximum total bytes of publishes that wait for routes or for earlier publishes.
    package static let parkedBytesMax = 64 << 20
    /// The number and bytes of one session's such publishes at which it is paused. They fill a
    /// round trip between nodes, and can still be fanned out in one turn.
    package static let lineMax = 4_096
    package static let lineBytesMax = 4 << 20
    /// How long a new subscription waits for a retained message that is still in its line.
    package static let liveCopyMilliseconds: UInt64 = 1_000
    /// The same time, in units of `retryAfter`.
    package static let liveCopyWaitsMax: UInt8 = 10
    /// How far the `MessageClock`s of a cluster may differ: a slow round trip.
    package static let messageClockErrorMilliseconds: Int64 = 100
    /// How long a publish waits for this node to regain its route lease.
    package static let unleasedTimeMax = Duration.seconds(10)
    /// The maximum number of control operations (claims, routes, attaches) that wait for a
    /// response.
    package static let operationsMax = 1 << 21
    /// The number of filters that one tenant's SUBSCRIBE and UNSUBSCRIBE packets may have in
    /// progress on a worker. Further packets wait in their connections.
    package static let subscribingFiltersMax = 512
    /// Retained messages fetched in one page.
    package static let retainedPageMessages = 256
    package static let retainedPageBytes = 1 << 20
    /// The topics that all replays from local ranges may visit in one turn, and the visits that
    /// each page costs in addition.
    package static let replayVisitsPerTurn = 4_096
    package static let replayPageVisits = 8
    /// The number of small pages that one tenant may have requested from other workers.
    package static let replayQueriesMax = 128
    /// The number of recently retained messages, in each of two generations, that are tracked so
    /// that a session does not get them twice.
    package static let replayedVersionsMax = 16_384
    /// The maximum number of live retained messages that are tracked for a session while it
    /// subscribes.
    package static let liveRetainedVersionsMax = 256
    /// Limits on the buffers that are kept for reuse after fanning out a message to persistent
    /// sessions.
    static let keptReceiversMax = 4_096
    static let keptBatchesMax = 64
    static let keptBatchBytesMax = 1 << 16
    package static let outboxRetryAfter = Duration.milliseconds(100)
    /// The delay before retrying work that a range was not ready for, and the maximum number of
    /// pending retries.
    package static let retryAfter = Duration.milliseconds(100)
    package static let retriesMax = 65_536
    /// The number of retry intervals by which the response to a publish into a congested outbox is
    /// delayed: 0.3 s.
    package static let crowdedPause = 3
    /// The credit of a shared group member: the number of leased messages that it may hold
    /// unacknowledged, the maximum for a fast member, and the interval at which the credit is
    /// resent.
    package static let groupCreditMessages = 64
    package static let groupCreditMessagesMax = 640
    package static let groupCreditInterval = Duration.seconds(InboxLimits.groupCreditSeconds)
    /// A group member has a backlog if it has at least this many unacknowledged messages, and at
    /// least as many as it finishes in this time.
    package static let groupBacklogMessagesMin = 16
    package static let groupBacklogTime = Duration.milliseconds(100)
    /// The maximum number of retry intervals that are skipped while an inbox is full: 6.4 s.
    package static let refusedPauseMax = 63
    /// The maximum number of messages of departed members that are in flight to one group's inbox.
    package static let groupReturnsMax = 256
    /// The maximum total bytes of messages that are being returned to group inboxes. Beyond this, a
    /// full inbox drops and counts them.
    package static let groupReturnBytesMax = 256 << 20
    /// The number and bytes of one session's publishes that are being retained, at which it is
    /// paused.
    package static let retainingMax = 1_024
    package static let retainingBytesMax = 1 << 20
    /// While a tenant has this multiple of those limits on a worker, they are divided by the second
    /// number for each of its sessions.
    package static let retainingTenantFactor = 4
    package static let retainingCrowdedDivisor = 128
    /// How long closed connections wait for other workers to confirm their messages. A node that
    /// does not respond is fenced before that. A node that is stopping does not wait for a fence,
    /// unless a will would then overtake those messages.
    package static let roundTimeout = Duration.seconds(30)
    package static let drainRoundTimeout = Duration.milliseconds(500)
    /// How long a retained message asks for the delivery of another client's will that it replaces.
    package static let replacedWillTimeMax = Duration.seconds(10)
    /// How much of a persistent session's queue its inbox may push ahead: the minimum, and the
    /// maximum for a client that acknowledges quickly (`SendPacer`).
    package static let pushCreditMessages = 1_024
    package static let pushCreditBytes = 1 << 20
    package static let pushCreditMessagesMax = 49_152
    package static let pushCreditBytesMax = 16 << 20
    /// The number of send window bytes that correspond to the credit for one message.
    package static let pushCreditBytesPerMessage = 128
    /// Limits on unstored QoS 0 messages that wait for a persistent session's client. Further
    /// messages are dropped.
    package static let pushWaitingMessages = 4_096
    package static let pushWaitingBytes = 4 << 20
    /// The number of sessions plus filters that are re-authorized in one turn after the rules have
    /// changed.
    package static let reauthorizedPerTurn = 512
    /// The maximum number of a session's filters that are re-authorized individually. With more
    /// filters, each delivery is authorized instead.
    package static let reauthorizedFiltersMax = 64
    /// The maximum number of packets that wait for the authorizer, and of actions in one packet.
    package static let pendingAuthorizationsMax = 65_536
    package static let accessChecksMax = 65_536
    /// The maximum number of a receiver's filters that are searched for the one to name in an
    /// event.
    package static let namedFiltersMax = 64
    /// The timeout for a query to the authorizer. A query without a response by then has failed.
    package static let authorizerTimeout = Duration.seconds(5)
    /// The minimum number of deliveries that a connection's input may cause in one turn, however
    /// busy the loop is.
    package static let inputDeliveriesMin = 256
    /// An overloaded loop reads a subscriber ahead of others if it has this many messages in
    /// flight. Devices that get a few commands stay below it, and do not crowd out the backends.
    package static let earlyReadMessagesMin = 8
    /// How long a connection's input is paused after the throttler has rejected it.
    package static let throttledFor = Duration.milliseconds(100)
    /// When several messages with many receivers share a slice, the minimum number of receivers
    /// that each reaches in one turn.
    package static let fanOutPartMin = 64
    /// The maximum number of messages of one topic that are delivered as a batch. Their publishers
    /// are paused when this many are queued.
    package static let fanOutAheadMax = 64
    package static let fanOutTrainBytes = 64 << 10
    /// The overhead in bytes that is charged for a message delivered in slices, in addition to its
    /// record and its receiver list.
    package static let fanOutTaskBytes = 128
    /// A message for at most this many persistent sessions is inserted even if its tenant's window
    /// is full.
    package static let storedAtOnceMax = 64
    /// The bytes of insert commands that count as one entry of `FanOutLimits.storedWindow`.
    package static let storedBytesPerEntry = 16 << 10
    /// A message gets one more `FanOutLimits.storedSlice` per slice for each multiple of this size,
    /// because every slice writes the message again.
    package static let storedSliceBytes = 2 << 10
    /// The mail backlog to another worker, in bytes, above which no more mail is handed over.
    package static let mailBacklogMax = 32 << 20
    /// The mail backlog to another worker, in bytes, above which QoS 0 messages for it are dropped.
    /// Responses and leases wait behind this backlog.
    package static let crowdedBytes = 8 << 20
    /// The bytes in transit to another loop, or to another node, above which publishers are paused.
    /// Every tenant's mail waits behind them.
    package static let loopMailWindow = 1 << 20
    package static let linkMailWindow = 2 << 20
    /// The bytes that each tenant may add to a full mail window before its publishers are paused.
    package static let mailTenantShare = 64 << 10
    /// The bytes of messages to one worker between two checks of its mail window.
    package static let mailCheckBytes = 16 << 10
    /// The interval at which a full mail window is checked while publishers wait for it.
    package static let mailReviewInterval = Duration.milliseconds(1)
    /// How long a window that does not open blocks a tenant. Its destination may be unreachable,
    /// and the tenant's other work must not wait for that.
    package static let windowBlockedMax = Duration.milliseconds(500)
    /// The maximum number of connections that are resumed in one turn when a window opens.
    package static let windowResumedPerTurn = 64
    /// The maximum size in bytes of a publish batch that is copied to a receiver at once. The
    /// receiver's output can exceed its limit by this much.
    package static let publishBatchBytesMax = 16 << 10
    /// The number of sessions that are visited in one turn after settings have changed.
    package static let sweptPerTurn = 512
    /// The number of turns between an eviction request and the disconnect, so that the connection's
    /// pending input is read first. Before that input can be read, the worker may have to detect a
    /// broken socket, drop its output and resume receiving.
    package static let evictionTurns = 8
    /// The maximum time that an eviction waits for a connection whose input the broker has paused.
    package static let evictionTimeout = Duration.milliseconds(250)
    /// The minimum pause for a connection that is over its bandwidth limit, so that it is not
    /// resumed for each packet.
    package static let inputHeldMin = Duration.milliseconds(10)
    /// How long a connection may stay paused because its tenant's inbound bandwidth is exhausted,
    /// before it is closed.
    package static let inputHeldMax = Duration.seconds(5)
    // MARK: Backpressure

    /// The number of pending publishes at which a client's input is paused, unless
    /// `ReceivingMaximum` is set.
    package static let openPublishesMax = 200
    /// How long a client with outstanding acknowledgements stays paused at `openPublishesMax`
    /// without progress.
    package static let readAheadAfter = Duration.milliseconds(100)
    /// The maximum number of paused persistent sessions whose queues are queried per
    /// `readAheadAfter`.
    package static let ownQueueQueriesMax = 1_024
    /// While memory is exhausted, a clean session with a backlog may be silent for this long.
    package static let backlogSilenceMax = Duration.seconds(1)
    /// The maximum number of publishers that are resumed in one turn after their range was
    /// congested.
    package static let resumedPerTurn = 1_024
    /// The maximum margin, in milliseconds, by which a delayed acknowledgement is sent ahead of its
    /// timeout.
    package static let timeoutMarginMax = 500
    /// The size in bytes of a clean session's queue at which its publishers are slowed under memory
    /// pressure.
    package static let backlogBytesUnderPressure = 1 << 20
    /// The interval between queries about a congested queue while it makes progress, and the
    /// maximum interval.
    package static let progressInterval = Duration.milliseconds(10)
    package static let progressIntervalMax = Duration.milliseconds(200)
    /// The query interval is at least this value times the number of queues, which bounds the total
    /// query rate.
    package static let progressQuerySpacing = Duration.microseconds(100)
    /// The query intervals for a group whose members all have persistent sessions, and for a group
    /// whose queue makes no progress.
    package static let diversionIntervalIdle = Duration.seconds(1)
    package static let diversionIntervalMax = Duration.seconds(30)
    /// How long a QoS 2 publish waits for its outcome before the inbox is queried for it.
    package static let outcomeQueryAfter = Duration.milliseconds(500)
    /// A group member whose receive maximum is below this value gets messages from other workers
    /// through the group's queue, because those workers cannot see when it has room.
    package static let directWindowMin = 1_024
    /// The maximum number and total bytes of replayed retained messages in a session's queue,
    /// regardless of the queue's own limits.
    package static let replayedMessagesMax = 32_767
    package static let replayedBytesMax = 8 << 20
}
