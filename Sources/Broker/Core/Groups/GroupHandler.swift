import Base
import Inbox
import KV

/// Serves the members of shared groups that are connected to this worker: their credit, their
/// leases and their acknowledgements.
///
/// It owns the table of members. It calls the layers from `WorkerServices` to `PublishRouter`, and
/// `UpperLayers` to send a member's queued messages.
///
/// Confined to the worker's loop. Bounded by the members' credit.
final class GroupHandler {
    let services: WorkerServices
    let accessChecker: AccessChecker
    let deliverer: Deliverer
    let router: PublishRouter
    // Those of `services`, through which they would be retained for every call.
    let sendBuffer: SendBuffer
    let client: RangeClient
    let inserts: InsertBatches

    var groupMembers = GroupMemberTable()
    var deferredLeases = DeferredLeases()
    /// The final credit that was last scheduled, and `PendingOperations.retrySerial` after that.
    var lastFinalCredit: (message: GroupCreditMessage, serial: UInt64)?

    init(
        _ services: WorkerServices, _ accessChecker: AccessChecker, _ deliverer: Deliverer,
        _ router: PublishRouter
    ) {
        self.services = services
        self.accessChecker = accessChecker
        self.deliverer = deliverer
        self.router = router
        sendBuffer = services.sendBuffer
        client = services.client
        inserts = services.inserts
    }

    func creditTimerFired() {
        if groupMembers.timerFired(services.timers) { regrantGroups(isTimer: true) }
    }

    /// Takes a renewal of this node's lease, and handles the pushes that have waited for it.
    func recordLease(_ update: LeaseUpdate) {
        for push in groupMembers.record(update) {
            push.body.withRawSpan { handlePush($0, attached: push.attached) }
        }
    }
}
