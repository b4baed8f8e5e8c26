/// The limits of one worker, each with the user it is for. Sums of what connections and tenants
/// may use are settings; these bound what no setting names.
package enum WorkerLimits {
    /// Connections on one worker, live or not yet authenticated.
    package static let connectionsMax = 1 << 21
    /// Seconds from accept to CONNACK, handshakes included.
    package static let connectTimeoutSeconds = 20
    /// A client id that another user holds may be about to be released: the claim is repeated so
    /// often, at this interval, before the client is refused.
    package static let claimRetriesMax: UInt8 = 10
    package static let claimRetryAfter = Duration.milliseconds(50)
    /// Seconds that a will waits for its client after a shutdown: 1.5 keep alives, within these.
    package static let postponedWillSeconds: ClosedRange<UInt16> = 5...90
    /// A worker that finds its timers so late was held up: its process or machine stood still.
    package static let heldUpMin = Duration.milliseconds(500)
    /// So long after it was held up, nobody's silence is judged.
    package static let heldUpGrace = Duration.seconds(1)
    /// How long a loop counts as late after a turn that took too long.
    package static let lateTime = Duration.seconds(1)
    /// How often memory is looked at while it is short; publishers are held back so long.
    package static let overloadInterval = Duration.milliseconds(100)
    /// Clients that do not read, disconnected at each such look when memory is used up.
    package static let shedPerLook = 64
    /// Output bytes that a client has not taken: above it QoS 1 and 2 wait in the queue.
    package static let outputHighWatermark = 1 << 20
    /// Output bytes above which QoS 0 is dropped: twice the high watermark, so that a burst of one
    /// turn does not lose what the socket would have taken at its end.
    package static let outputQoS0Max = 4 << 20
    /// Output bytes from which a client is not read before it has taken some: answers, which
    /// nothing else bounds. More than QoS 0 fills.
    package static let outputHeldMax = 8 << 20
    /// Payloads from this size are sent by reference to more than one receiver.
    package static let sharedPayloadMin = 8 << 10
    /// Bytes of publishes that wait for an answer about their topic's routes.
    package static let parkedBytesMax = 64 << 20
    /// How long a publish waits for this node to know again who receives it.
    package static let unleasedTimeMax = Duration.seconds(10)
    /// Control operations (claims, routes, attaches) that wait for an answer.
    package static let operationsMax = 1 << 21
    /// Retained messages fetched in one page.
    package static let retainedPageMessages = 256
    package static let retainedPageBytes = 1 << 20
    /// Sources of outboxes remembered, and how long a refused message of one waits.
    package static let outboxQueuesMax = 65_536
    /// Sources in each of two generations whose repeats online sessions do not get.
    package static let seenSourcesMax = 16_384
    /// Fresh retained messages in each of two generations that a session does not get twice.
    package static let replayedVersionsMax = 16_384
    /// Those that come live to a session while it subscribes.
    package static let liveNotesMax = 256
    /// Buffers for stored sessions' messages that are kept for the next one.
    static let keptReceiversMax = 4_096
    static let keptBatchesMax = 64
    static let keptBatchBytesMax = 1 << 16
    package static let outboxRetryAfter = Duration.milliseconds(100)
    /// What a range was not ready for is tried again then; at most so much waits for it.
    package static let retryAfter = Duration.milliseconds(100)
    package static let retriesMax = 65_536
    /// Retries after which a publish is answered that went into a crowded outbox: 0.3 s.
    package static let crowdedPause = 3
    /// Messages of a group's inbox that one member holds unacknowledged, the most of one
    /// that is fast, and how often it says so.
    package static let groupCreditMessages = 64
    package static let groupCreditMessagesMax = 640
    package static let groupCreditAgain = Duration.seconds(5)
    /// Retries that are left out at most while an inbox has no room: 6.4 s.
    package static let refusedPauseMax = 63
    /// Messages of members that have gone, on their way to one group's inbox at once.
    package static let groupReturnsMax = 256
    /// Bytes on their way back into groups' inboxes; beyond it, a full inbox drops them, counted.
    package static let groupReturnBytesMax = 256 << 20
    /// Retained publishes of one session under commitment at once, each of another topic, and
    /// publishes that wait behind them on their topics.
    package static let retainingMax = 1_024
    package static let retainWaitersMax = 64
    /// Entries of a stored session's queue that its inbox may push ahead: the least, and the most
    /// for a client that acknowledges fast (`SendPacer`).
    package static let pushCreditMessages = 1_024
    package static let pushCreditBytes = 1 << 20
    package static let pushCreditMessagesMax = 49_152
    package static let pushCreditBytesMax = 16 << 20
    /// Bytes of the send window that earn the credit for one message.
    package static let pushCreditBytesPerMessage = 128
    /// Unstored QoS 0 messages that wait for a stored session's client; further ones are dropped.
    package static let pushWaitingMessages = 4_096
    package static let pushWaitingBytes = 4 << 20
    /// Sessions, and filters of theirs, that are judged in one turn after the rules have changed.
    package static let reauthorizedPerTurn = 512
    /// Filters of one session that are judged one by one; with more, its deliveries are.
    package static let reauthorizedFiltersMax = 64
    /// Packets that wait for the authoriser, and actions of one of them.
    package static let pendingAuthorizationsMax = 65_536
    package static let accessChecksMax = 65_536
    /// Filters of a receiver that are searched for the one to name in an event.
    package static let namedFiltersMax = 64
    /// What the authoriser has not answered by then has failed.
    package static let accessResponseWithin = Duration.seconds(5)
    /// Deliveries that a connection's input may cause in a turn, however busy the loop is.
    package static let inputDeliveriesMin = 256
    /// How long a connection is not read after the throttler has refused.
    package static let throttledFor = Duration.milliseconds(100)
    /// Of several messages with many receivers, how many each reaches at least in one turn.
    package static let fanOutPartMin = 64
    /// Messages of one topic that are delivered together, and after how many their publishers are
    /// not read.
    package static let fanOutAheadMax = 64
    package static let fanOutTrainBytes = 64 << 10
    /// What a message that is delivered in slices counts beside its bytes and its receivers.
    package static let fanOutTaskBytes = 128
    /// Mail to another worker above which no more is handed over.
    package static let mailBacklogMax = 32 << 20
    /// Bytes on their way to another worker above which QoS 0 towards it is dropped: answers and
    /// leases wait behind them.
    package static let crowdedBytes = 8 << 20
    /// Bytes of like packets that are copied to a receiver at once: what its output may be above
    /// its bound.
    package static let publishBatchBytesMax = 16 << 10
    /// Sessions looked at in one turn after settings have changed.
    package static let sweptPerTurn = 512
    /// Turns between the word that a connection is to go for another and its end, so that what has
    /// come on it is read. Its socket may first have to be found broken, its output to be dropped,
    /// and its receiving to begin again.
    package static let evictionTurns = 8
    /// How long it may be that we do not read such a connection before it goes nevertheless.
    package static let evictionWithin = Duration.milliseconds(250)
    /// A connection over its bandwidth is read at most so often: not once for each packet.
    package static let inputHeldMin = Duration.milliseconds(10)
    /// How long a connection is not read because its tenant's bytes are used up, before it is
    /// closed.
    package static let inputHeldMax = Duration.seconds(5)
    // MARK: Backpressure

    /// Open publishes at which a client is not read, unless `ReceivingMaximum` is set.
    package static let openPublishesMax = 200
    /// How long a client that owes acknowledgements stays paused at that limit without progress.
    package static let readAheadAfter = Duration.milliseconds(100)
    /// Paused persistent sessions whose queues are queried in that time.
    package static let ownQueueQueriesMax = 1_024
    /// While memory is used up, a clean session with a backlog may be silent for so long.
    package static let backlogSilenceMax = Duration.seconds(1)
    /// Publishers that go on in one turn after their range was crowded.
    package static let resumedPerTurn = 1_024
    /// Milliseconds by which a delayed acknowledgement is sent before its timeout, at most.
    package static let timeoutMarginMax = 500
    /// Bytes in a clean session's queue that slow its publishers while memory is short.
    package static let backlogBytesUnderPressure = 1 << 20
    /// Time between two queries about a congested queue, while it moves and at most.
    package static let progressInterval = Duration.milliseconds(10)
    package static let progressIntervalMax = Duration.milliseconds(200)
    /// The interval is at least this for each queue, which bounds the rate of all queries.
    package static let progressQuerySpacing = Duration.microseconds(100)
    /// The same intervals for a group whose members all have persistent sessions, and for a group
    /// whose queue does not move.
    package static let diversionIntervalIdle = Duration.seconds(1)
    package static let diversionIntervalMax = Duration.seconds(30)
    /// How long a QoS 2 publish waits for its outcome before the inbox is asked for it.
    package static let outcomeQueryAfter = Duration.milliseconds(500)
    /// A group's member whose receive maximum is smaller gets the messages of other workers through
    /// the group's queue, because those workers cannot see when it has room.
    package static let directWindowMin = 1_024
    /// Replayed retained messages in a session's queue, and their bytes, whatever its limits.
    package static let replayedMessagesMax = 32_767
    package static let replayedBytesMax = 8 << 20
}
