import Base
import Inbox
import MQTT
import Policy

/// A closed connection that still owns its client ID.
///
/// Its detach publishes its will, and the release of its ID admits the next connection. Both must
/// follow its publishes, which take other paths. The task therefore waits until those have reached
/// the queues of their subscribers. It never waits for a subscriber to consume them.
final class DepartureTask {
    /// In the order in which they are taken. A task has at most one of the three detaches.
    enum Step: UInt8 {
        /// There is no will that would have to wait.
        case earlyDetach
        /// Publishes wait for routes, for a retain range, for their slices or for subscribers.
        case routing
        /// A retained message with an unknown outcome may still be committed.
        case abandoned
        /// Inserts for persistent sessions may still be committed.
        case inserts
        /// The will is postponed by seconds, and the other nodes may be stopping too.
        case postponedDetach
        /// Messages may be on their way to other workers.
        case deliveries
        case detach
    }

    let owner: OwnerAnnounceMessage
    let publisher: UInt64
    let tenant: TenantSlot
    /// Nil if the inbox has no record of the connection.
    let command: DetachCommand?
    /// Whether the detach may wait for another write: its client has left, and a crash that loses
    /// it neither publishes a will nor changes an expiry.
    let isUnawaited: Bool
    /// One bit for each remaining step.
    private var steps: UInt8 = 0
    private let hasPublishedQoS0: Bool
    /// The QoS 1 and 2 publishes that have no outcome yet.
    private var openPublishes: Int
    /// Whether there may be inserts that `openPublishes` does not cover.
    private var hasUntrackedInserts = false

    init(
        _ session: SessionHandle, _ owner: OwnerAnnounceMessage, _ command: DetachCommand?,
        isForced: Bool
    ) {
        self.owner = owner
        self.command = command
        isUnawaited =
            !isForced && !session.pointee.flags.contains(.hasWill) && command?.expirySeconds == nil
        publisher = session.pointee.publisherHash
        hasPublishedQoS0 = session.pointee.flags.contains(.publishedQoS0)
        tenant = session.pointee.tenant
        // QoS 2 from a persistent session takes the lane of the detach and the outbox of the will.
        openPublishes = (0..<session.pointee.windows.inbound.waitingCount).count {
            let entry = session.pointee.windows.inbound.waiting(at: $0)
            return !entry.isDone && !(entry.qos == .exactlyOnce && session.pointee.windows.isStored)
        }
        if hasPublishedQoS0 || openPublishes > 0 {
            add(.routing)
            if session.pointee.flags.contains(.publishedRetained) { add(.abandoned) }
            add(.inserts)
            add(.deliveries)
        }
        guard let command else { return }
        if command.reason == .discardWill || !session.pointee.flags.contains(.hasWill) {
            add(.earlyDetach)
        } else {
            add(command.postponeWillSeconds == 0 ? .detach : .postponedDetach)
        }
    }

    /// Whether a connection without a record needs a task.
    static func isNeeded(for session: SessionHandle) -> Bool {
        session.pointee.flags.contains(.publishedQoS0) || !session.pointee.windows.inbound.isEmpty
    }

    private func add(_ step: Step) { steps |= 1 << step.rawValue }

    /// Nil when the client ID can be released.
    var step: Step? { Step(rawValue: UInt8(steps.trailingZeroBitCount)) }

    func finishStep() { steps &= steps &- 1 }

    /// Whether a remaining step publishes the will at once.
    var holdsWill: Bool { steps & 1 << Step.detach.rawValue != 0 }
    var mayHaveInserts: Bool { openPublishes > 0 || hasUntrackedInserts }
    var mayHaveDeliveries: Bool { mayHaveInserts || hasPublishedQoS0 }

    func assumeStoredQoS0() { if hasPublishedQoS0 { hasUntrackedInserts = true } }

    func recordOutcomes(_ count: Int, hasFailed: Bool) {
        openPublishes -= count
        // Another failure may hide an insert with an unknown outcome.
        if hasFailed { hasUntrackedInserts = true }
    }
}

extension PublishOutcome {
    /// Whether some subscriber may lack the message until its publisher sends it again.
    var isRepeatedByClient: Bool {
        switch self {
        case .refused, .unknown: true
        case .success, .noMatchingSubscribers, .dropped, .queueFull: false
        }
    }
}

extension PublishOrigin {
    /// The connection that waits for the outcome.
    var connection: SessionRef? {
        switch self {
        case .session(let ref, _), .batch(let ref, _, _): ref
        case .none, .outbox, .group, .admin: nil
        }
    }

    /// No subscriber delays a will: it has no publisher to slow, and its client's next connection
    /// waits for it.
    var isWill: Bool {
        if case .outbox(let task) = self { task.ready?.isWill == true } else { false }
    }
}
