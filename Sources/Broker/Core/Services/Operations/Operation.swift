import Base
import Dist
import Inbox
import KV
import MQTT
import NodeAPI
import Policy

/// Handles a range's response to a rare request. A query to several ranges calls it for each.
///
/// It runs in a later turn, so it must not capture a `SessionHandle` or a pointer into an arena.
typealias ResponseHandler = (Completion, RawSpan) -> Void

/// A command or query that this worker has sent to a range, with the context needed to handle the
/// response. Only requests that run for each message, connection or subscription have a case of
/// their own, which saves them the allocation of a closure.
///
/// Stored in the worker's slab under the token that the range client carries. A connection is
/// identified by a `SessionRef`, which no longer resolves once the connection has closed.
enum Operation {
    case rare(ResponseHandler, hasTenantWindow: Bool = false)
    case claim(SessionRef, SessionName, WindowCharge)
    case attach(SessionRef, WindowCharge)
    case detach
    /// Detaches a closed connection from its session. The client id is released once the inbox has
    /// applied the command.
    case departure(DepartureTask)
    /// Records entries of a persistent session's SUBSCRIBE or UNSUBSCRIBE in its inbox.
    case storedSubscription(SubscribeTask, [Int], TenantSlot)
    /// Asks the inbox whether it has these entries of a SUBSCRIBE already.
    case resubscribe(SubscribeTask, [Int], TenantSlot)
    /// Adds or removes the dist route for one filter of the task. Completes when the change is in
    /// effect everywhere.
    case route(SubscribeTask, entry: Int)
    /// Removes a route after its last session has gone. No client waits for the result. The case is
    /// indirect so that its payload does not enlarge every `Operation`.
    indirect case routeRemoval(FilterTable.Vacated, WindowCharge)
    /// Applies the route changes of an inbox's intents. The session may no longer exist.
    /// `arrival` is the position of the intent, if that adds a member that has moved to its group.
    case intentRoute(IntentTask, arrival: Int32? = nil)
    /// Several of the three cases above, in one dist command.
    case joinedRoutes(JoinedRoutes)
    case intentsCompleted(IntentTask)
    /// Queries the routes that match a batch of topics.
    case match(TopicBatch)
    /// Inserts a message into the queues of persistent sessions in one range.
    case insert(InsertTask)
    /// Commits acknowledgements of a persistent session. `received` lists the sequences whose
    /// PUBREC this command commits. `FinishedEntries` describes the entries that it removes from
    /// the queue.
    case acknowledge(SessionRef, received: [UInt64], FinishedEntries)
    case outboxPut(SessionRef, serial: UInt32)
    case outboxDone(OutboxTask)
    indirect case delay(DelayCommand, TenantSlot, PublishOrigin, WindowCharge)
    case pubrel(SessionRef, packetID: UInt16)
    case retain(RetainTask)
    /// Adds a session to a shared group.
    case groupJoin(SubscribeTask, entry: Int)
    /// Commits a leased QoS 2 message to one member of a shared group.
    case groupTake(GroupLease)
    case groupAcknowledge(GroupMembership, [AcknowledgeCommand.Entry])

    /// Whether a tenant's window bounds such commands, so that a full queue to the range does not
    /// refuse them: the steps of a SUBSCRIBE or UNSUBSCRIBE, and delayed messages.
    var hasTenantWindow: Bool {
        if case .delay = self { return true }
        if case .route = self { return true }
        if case .storedSubscription = self { return true }
        if case .groupJoin = self { return true }
        if case .rare(_, let hasTenantWindow) = self { return hasTenantWindow }
        return false
    }
}

/// The source of a publish, which is notified of its outcome.
enum PublishOrigin {
    /// A QoS 0 publish, or any publish whose outcome is not awaited.
    case none
    case session(SessionRef, serial: UInt32)
    /// A batch of `count` publishes with consecutive serials.
    case batch(SessionRef, serial: UInt32, count: UInt32)
    /// An outbox entry. Its completion is committed in the publisher's inbox.
    case outbox(OutboxTask)
    /// A message that is being returned to its shared group.
    case group(GroupReturn)
    /// An admin request, identified by its ticket.
    case admin(UInt64)

    /// Whether the message is already stored, so that forwarding it frees as much space as it
    /// takes.
    var isStored: Bool {
        switch self {
        case .outbox, .group: true
        case .none, .session, .batch, .admin: false
        }
    }

    /// Whether the outcome goes to a caller of the API, with or without an idempotency key.
    var learnsOfDrops: Bool {
        switch self {
        case .admin(let ticket): !ConnectorTicket.matches(ticket)
        case .outbox(let task): task.isKeyed
        case .none, .session, .batch, .group: false
        }
    }

    var publishCount: Int {
        if case .batch(_, _, let count) = self { Int(count) } else { 1 }
    }

    /// Identifies an outbox message, so that receivers can drop a repeat of it.
    var outboxSource: OutboxSource? {
        if case .outbox(let task) = self { task.source } else { nil }
    }

    /// Whether a message may be fanned out again. QoS 2 from an outbox is repeated if a range
    /// rejects it for other receivers, or if the outbox's range gets a leader on another node
    /// before the completion is recorded. A group's inbox deduplicates the repeat, whereas direct
    /// delivery would pick a different member.
    func mayRepeat(_ qos: QoS) -> Bool {
        guard qos == .exactlyOnce, case .outbox = self else { return false }
        return true
    }

    /// Whether the client with this ID is the publisher.
    func isClient(_ clientID: ArraySlice<UInt8>, in sessions: borrowing LocalSessionTable) -> Bool {
        switch self {
        case .session(let ref, _), .batch(let ref, _, _):
            return sessions.find(ref)?.pointee.names.clientID.elementsEqual(clientID) == true
        case .outbox(let task): return task.publisher.clientID.elementsEqual(clientID)
        case .none, .group, .admin: return false
        }
    }

    /// Whether the publisher cannot be told of a full queue, and so must wait for room instead.
    func canBeHeld(_ sessions: borrowing LocalSessionTable) -> Bool {
        switch self {
        case .session(let ref, _), .batch(let ref, _, _):
            return sessions.find(ref)?.pointee.windows.version != .v5
        // The MQTT version of a QoS 2 publisher with a persistent session is not known here.
        case .outbox(let task): return task.ready?.isWill == false
        // A source that repeated a refused message would put it behind its later ones.
        case .admin: return isConnector
        case .none, .group: return false
        }
    }
}

/// An outbox entry that this worker is fanning out.
final class OutboxTask {
    let publisher: SessionName
    let source: OutboxSource
    /// The message, kept for retries.
    var ready: OutboxReadyMessage?
    /// Whether a full queue rejected the message.
    var isQueueFull = false
    /// For a publish with an idempotency key, what has become of it. Nil if that is not known.
    var keyedOutcome: KeyedPublishState?
    /// Whether the publisher's next message must wait until this one has completed.
    var holdsLane = false
    /// Set for a will; see `WillCondition`.
    var connectionEndedAt: WallTime?
    init(publisher: SessionName, source: OutboxSource) {
        self.publisher = publisher
        self.source = source
    }

    /// Whether the message was published through the API with an idempotency key.
    var isKeyed: Bool { QueueRole(publisher.clientID) == .apiPublisher }
}

/// A message that is being inserted into the queues of persistent sessions in one range.
final class InsertTask {
    let tracker: TrackerRef?
    let tenant: TenantSlot
    let receivers: ReceiverNames
    /// If the insert replays a retained message, the copy of each receiver.
    var replay: [ReplayedCopy]?
    /// Set if the insert transfers a leased message from a shared group to a member's inbox.
    var lease: GroupLease?
    /// The message to return to the shared group if the member's session has ended.
    var returning: GroupReturn?
    /// The diversion round that counts this insert until its response arrives.
    var diversionRound: GroupDiversion.Round?
    /// The insert's share of its tenant's window; see `StoredFanOuts`.
    var charge = WindowCharge.none
    /// See `FanOutProgress.topicHash`.
    var topicHash: UInt64 = 0
    /// Whether further publishes may join the command, and those that have.
    var isJoinable = false
    var joined: [JoinedPublish] = []
    init(tracker: TrackerRef?, tenant: TenantSlot, receivers: ReceiverNames) {
        self.tracker = tracker
        self.tenant = tenant
        self.receivers = receivers
    }

    /// Whether the receivers get the message because they share a subscription.
    var isShared = false

    /// Whether a receiver is a shared group.
    func isForGroup(_ receiver: Int) -> Bool {
        QueueRole(receivers[receiver]).hasMembers
    }

    func isForSink(_ receiver: Int) -> Bool { QueueRole(receivers[receiver]).delaysOnlyWhenFull }

    /// The drop reason for a full queue. A session's full queue is caused by its client. A group's
    /// full inbox means that none of its members is consuming.
    func fullReason(_ receiver: Int) -> DropReason {
        isForGroup(receiver) ? .groupUnavailable : .overflow
    }
}

/// The final result of a publish.
enum PublishOutcome {
    case success
    case noMatchingSubscribers
    /// Subscriptions match, but no receiver has taken the message; see `learnsOfDrops`.
    case dropped
    /// The publish was rejected and had no effect.
    case refused(ReasonCode)
    /// A full queue rejected the message. Subscribers whose queues had room received it.
    case queueFull
    /// The publish was proposed, but its result is unknown. It must not be acknowledged.
    case unknown

    /// The reason code for the acknowledgement. An `unknown` outcome is never acknowledged.
    var reasonCode: ReasonCode {
        switch self {
        case .success: .success
        case .noMatchingSubscribers, .dropped: .noMatchingSubscribers
        case .refused(let code): code
        case .queueFull: .quotaExceeded
        case .unknown: .unspecifiedError
        }
    }
}

/// Tracks a publish until all of its receiver groups have responded.
struct PublishTracker {
    var origin: PublishOrigin
    /// The number of responses that are still outstanding.
    var remaining: UInt32
    /// `success`, unless a receiver group has failed.
    var outcome: PublishOutcome
    var generation: UInt32
    /// The ID of the `DelayedPlan` that counts this publish as delayed; 0 for none.
    var delayedPlan: UInt32 = 0
    /// Nil if the message was not routed by its topic. The tracker holds a reference to the plan.
    var source: PublishSource?
    /// Whether a stored queue has taken the message, or its subscriber has acknowledged it.
    var isStored = false
    /// Whether the message has bypassed its queues, and none has handed it back.
    var isDirect = false
    /// Whether the full queue of a subscriber that is not essential has dropped it. If the
    /// origin `learnsOfDrops`, any other drop by a queue counts too.
    var isMissed = false
    /// False if the tenant's full queues refuse no publish of such an origin.
    var mayRefuse = true
    /// The number of shared groups that have no copy of it for that reason.
    var missedGroups: UInt32 = 0
    /// The `SubscriberKey.hash` of the first such subscriber that still has a budget; 0 for none.
    var missedBy: UInt64 = 0

    /// A message that full queues have dropped is refused only if no subscriber has taken it.
    var finalOutcome: PublishOutcome {
        guard isMissed, !isStored, !outcome.reasonCode.isFailure else { return outcome }
        guard let plan = source?.plan else { return .queueFull }
        let isTaken =
            !plan.ownTokens.isEmpty || !plan.otherTokens.isEmpty
            || plan.groups.count { $0.memberCount > 0 } > missedGroups
        if isTaken { return outcome }
        // A subscriber without a budget does not fail an API request.
        if origin.learnsOfDrops, missedBy == 0 || !mayRefuse { return .dropped }
        if case .admin = origin, missedBy == 0 { return .noMatchingSubscribers }
        return .queueFull
    }
}

/// Who has published a message, and who receives it.
struct PublishSource {
    let plan: RoutePlan
    let publisher: UInt64
    let tenant: TenantSlot
    /// Offline queues take no broadcast now, and the publish fails if one of them misses it.
    var lacksMemory = false
}

/// Identifies a `PublishTracker` by slab index and generation.
package struct TrackerRef: Equatable, BitwiseCopyable {
    package var index: Int32
    package var generation: UInt32

    package init(index: Int32, generation: UInt32) {
        self.index = index
        self.generation = generation
    }
}
