import Base
import Dist
import Inbox
import KV
import MQTT
import Policy

/// Something this worker has asked of a range and waits for: what to do with the answer.
///
/// Kept in the worker's slab under the token that the range client carries. A class reference is
/// held only on the control path; what belongs to a connection is named by `SessionRef` and found
/// gone if the connection is.
enum Operation {
    case claim(SessionRef, SessionName)
    case attach(SessionRef)
    case detach
    /// A session took leave; its client id is free once the inbox knows.
    case departure(DepartureTask)
    /// Entries of a stored session's SUBSCRIBE or UNSUBSCRIBE reached its inbox.
    case storedSubscription(SubscribeTask, [Int], TenantSlot)
    /// A dist route of one filter of a task holds everywhere, or is gone.
    case route(SubscribeTask, entry: Int)
    /// A route is removed after its last session has gone: nobody waits, and it is not to make
    /// every operation larger.
    indirect case routeRemoval(FilterTable.Vacated)
    /// The route changes of an inbox's intents, carried out for a session that may be gone.
    case intentRoute(IntentTask)
    case intentsCompleted(IntentTask)
    /// Which routes match some topics.
    case match(TopicBatch)
    /// A message for stored sessions of one range.
    case insert(InsertTask)
    /// Acknowledgements of a stored session: the sequences whose PUBREC is committed then, and what
    /// leaves its queue.
    case acknowledge(SessionRef, received: [UInt64], FinishedEntries)
    case outboxPut(SessionRef, serial: UInt32)
    case outboxDone(OutboxTask)
    case pubrel(SessionRef, packetID: UInt16)
    /// The end of an exchange that its client has forgotten: nothing is answered.
    case resumedRelease(SessionRef)
    /// What became of a QoS 2 publish in a session's outbox.
    case outboxOutcome(SessionRef, serial: UInt32)
    /// How far a queue has been consumed, for delayed acknowledgements and for a group's order.
    case queueProgress(StoredQueueDelays)
    case groupProgress(GroupDiversion)
    /// Whether the queue of a paused publisher delays others.
    case ownQueueProgress(SessionRef)
    /// A command that an inbox leader on this worker wants in its log.
    indirect case leaderCommand(LeaderCommandMessage)
    /// A query whose answer does not matter.
    case unanswered
    /// Other bounds of a stored session's queue.
    case limits
    case retain(RetainTask)
    case retainedMatch(ReplayTask)
    /// A session becomes a member of a shared group, or leaves it.
    case groupJoin(SubscribeTask, entry: Int)
    case groupLeave(GroupMembership)
    /// A member commits itself to a QoS 2 message.
    case groupTake(GroupLease)
    case groupAcknowledge(GroupMembership, [AcknowledgeCommand.Entry])
    /// More of a resumed session's subscriptions.
    case sessionSubscriptions(SessionRef, skip: Int)
    /// A request of the query door.
    case admin(AdminTask)
    /// A change of who belongs to the cluster.
    case nodeRegistry(NodeRegistryTask)
}

/// Whose publish it is, and so who is told its outcome.
enum PublishOrigin {
    /// QoS 0, or nobody waits.
    case none
    case session(SessionRef, serial: UInt32)
    /// Several at once, with serials that follow each other.
    case batch(SessionRef, serial: UInt32, count: UInt32)
    /// An entry of an outbox: its end is committed in the publisher's inbox.
    case outbox(OutboxTask)
    /// A message on its way back to its group.
    case group(GroupReturn)
    /// A request of the query door, by its ticket.
    case admin(UInt64)

    /// The message is stored already: to pass it on frees as much room as it takes.
    var isStored: Bool {
        switch self {
        case .outbox, .group: true
        case .none, .session, .batch, .admin: false
        }
    }
}

/// An entry of an outbox that this worker fans out.
final class OutboxTask {
    let publisher: SessionName
    let source: OutboxSource
    /// The message, for trying again.
    var ready: OutboxReadyMessage?
    /// A full queue has refused the message.
    var isQueueFull = false
    /// The publisher's next message starts only when this one has ended.
    var holdsLane = false
    init(publisher: SessionName, source: OutboxSource) {
        self.publisher = publisher
        self.source = source
    }
}

/// The leave of a connection that has gone, until its inbox knows of it.
final class DepartureTask {
    let owner: OwnerAnnounceMessage
    let command: DetachCommand
    init(owner: OwnerAnnounceMessage, command: DetachCommand) {
        self.owner = owner
        self.command = command
    }
}

/// A message on its way into stored sessions of one range.
final class InsertTask {
    let tracker: TrackerRef?
    let tenant: TenantSlot
    let receivers: ReceiverNames
    /// The retained message that it replays.
    var replay: ReplayedCopy?
    /// The lease that it fulfils.
    var lease: GroupLease?
    /// What its group gets if the member's session has ended.
    var returning: GroupReturn?
    /// Counts this insert until it is answered.
    var diversionRound: GroupDiversion.Round?
    init(tracker: TrackerRef?, tenant: TenantSlot, receivers: ReceiverNames) {
        self.tracker = tracker
        self.tenant = tenant
        self.receivers = receivers
    }
}

/// A retained message under commitment; it is matched afterwards.
final class RetainTask {
    let record: SharedBlock
    let origin: PublishOrigin
    let queue: RetainQueueKey
    let topicHash: UInt64
    let tenant: TenantSlot
    /// Counted for it until its range has.
    var reservedTopics = 0
    var reservedBytes = 0
    /// Of what there is no more: it may only replace.
    var exhausted: ResourceType?

    init(
        record: SharedBlock, origin: PublishOrigin, queue: RetainQueueKey, topicHash: UInt64,
        tenant: TenantSlot
    ) {
        record.retain()
        self.record = record
        self.origin = origin
        self.queue = queue
        self.topicHash = topicHash
        self.tenant = tenant
    }

    deinit { record.release() }

    var isWill: Bool {
        if case .outbox(let task) = origin { return task.ready?.isWill == true }
        return false
    }
}

/// How a publish ended.
enum PublishOutcome {
    case success
    case noMatchingSubscribers
    /// Nothing was done with it.
    case refused(ReasonCode)
    /// A full queue has refused it. Subscribers with room have it.
    case queueFull
    /// It was proposed and nobody can say what became of it: no acknowledgement may follow.
    case unknown

    /// What is said in an acknowledgement; `unknown` has none.
    var reasonCode: ReasonCode {
        switch self {
        case .success: .success
        case .noMatchingSubscribers: .noMatchingSubscribers
        case .refused(let code): code
        case .queueFull: .quotaExceeded
        case .unknown: .unspecifiedError
        }
    }
}

/// A publish whose groups of receivers have not all answered.
struct PublishTracker {
    var origin: PublishOrigin
    /// Groups that are still to answer.
    var remaining: UInt32
    /// Success, unless a group failed.
    var outcome: PublishOutcome
    var generation: UInt32
}

/// A tracker by slab index and generation.
package struct TrackerRef: Equatable, BitwiseCopyable {
    package var index: Int32
    package var generation: UInt32

    package init(index: Int32, generation: UInt32) {
        self.index = index
        self.generation = generation
    }
}
