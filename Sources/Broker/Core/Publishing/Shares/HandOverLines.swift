import Base
import Dist
import Inbox
import KV
import MQTT
import Policy

/// Keeps the publishers of an ended `$oshare` member behind the messages that it hands over.
///
/// ```
///   the member's route   | its own | kept as ended                        | removed
///   its backlog          | waits   | moves to the group's queue | is sent |
///   a publisher's newer  | to it   | wait in a line    | follow through that queue | to the
///   messages             |         |                   |                           | new member
/// ```
/// A message in a line is not acknowledged yet. The line asks the member's range with a command,
/// whose response comes after those of all earlier inserts. Once the backlog has moved, a
/// `GroupDiversion` keeps each publisher on the group's queue until that has delivered.
///
/// Owned by a `PublishRouter`. Beyond `bytesMax` or `waitMax`, the messages go on without waiting.
final class HandOverLines {
    private struct Held {
        let task: GroupReturn
        let tracker: TrackerRef
        let round: GroupDiversion.Round
    }

    private struct Member: Equatable {
        let clientID: [UInt8]
        let incarnation: UInt64
    }

    private final class Line {
        let deadline: Instant
        /// The ended members whose backlogs may not have moved.
        var awaited: [Member] = []
        /// The messages that those members have refused are older than all that came from
        /// publishers.
        var refused: [Held] = []
        var later: [Held] = []
        /// The line holds no further message, but remembers that it has waited.
        var isOverdue = false

        init(deadline: Instant) { self.deadline = deadline }
    }

    /// A backlog of a few million messages moves within this time. One that takes longer is waiting
    /// for room in the group's queue, and must not stop the devices.
    private static var waitMax: Duration { .seconds(30) }
    private static var bytesMax: Int { 32 << 20 }
    /// The retry intervals between the commands of an overdue line.
    private static var overduePause: Int { 10 }

    private unowned let router: PublishRouter
    private let services: WorkerServices
    /// By the group's inbox. Never iterated.
    private var lines: [SessionName: Line] = [:]
    private var heldBytes = 0

    init(_ router: PublishRouter) {
        self.router = router
        services = router.services
    }

    /// Takes a message whose member has ended, or whose publisher has messages in the group's
    /// queue. Returns false if the message can go to its member.
    func take(
        _ message: inout Message, for member: PlanMember, of group: PlanGroup, _ plan: RoutePlan,
        _ progress: inout FanOutProgress
    ) -> Bool {
        let name = SessionName(
            tenant: services.tenants.name(of: message.tenant), clientID: plan.inboxID(of: group))
        let chosen = Member(
            clientID: Array(plan.string(member.clientID)), incarnation: member.incarnation)
        let hasEnded = member.hasEnded || lines[name]?.awaited.contains(chosen) == true
        guard hasEnded || router.pauseIfDiverted(message, toOrdered: name) else { return false }
        guard let line = hasEnded ? line(of: name, awaiting: chosen) : lines[name], !line.isOverdue
        else {
            let round = router.divert(message.publisherHash, message.tenant, toOrdered: name)
            let tag = MemberTag(returning: message.publisherHash, to: name.clientID)
            router.storeForGroup(
                &message, name.clientID, progress.origin, &progress, round: round, tag: tag)
            return true
        }
        let task = GroupReturn(group: name, record: message.record())
        line.later.append(hold(task, message.tenant, router.track(&progress)))
        return true
    }

    /// Takes over the leg of an insert that has found its member's session ended.
    func takeRefused(_ insert: InsertTask, _ task: GroupReturn, _ tracker: TrackerRef) {
        services.metrics.groupReturns &+= 1
        let member = Member(
            clientID: Array(insert.receivers[0]), incarnation: task.memberIncarnation)
        let line = line(of: task.group, awaiting: member)
        line.refused.append(hold(task, insert.tenant, tracker))
        if line.isOverdue { release(line) }
    }

    private func hold(_ task: GroupReturn, _ tenant: TenantSlot, _ tracker: TrackerRef) -> Held {
        let publisher = Message(record: task.record.bytes, tenant: tenant).publisherHash
        let round = router.divert(publisher, tenant, toOrdered: task.group)
        round.openInserts += 1
        heldBytes += task.record.count
        return Held(task: task, tracker: tracker, round: round)
    }

    private func line(of group: SessionName, awaiting member: Member) -> Line {
        let line = lines[group] ?? Line(deadline: services.now + Self.waitMax)
        lines[group] = line
        if !line.awaited.contains(member) {
            line.awaited.append(member)
            ask(member, of: group, line)
        }
        return line
    }

    private func ask(_ member: Member, of group: SessionName, _ line: Line) {
        let session = SessionName(tenant: group.tenant, clientID: member.clientID)
        let askAgain = { [self] in
            services.retryLater(skipping: line.isOverdue ? Self.overduePause : 0) { [self] in
                if services.now >= line.deadline || heldBytes > Self.bytesMax || services.isDraining
                {
                    line.isOverdue = true
                    release(line)
                }
                if !services.isDraining { ask(member, of: group, line) }
            }
        }
        let command = InboxCommand.handOver(HandOverCommand(probing: session))
        let isProposed = services.propose(command, about: session) { [self] result in
            guard result.flatMap(InboxResult.status) == .noSession else { return askAgain() }
            line.awaited.removeAll { $0 == member }
            guard line.awaited.isEmpty else { return }
            lines[group] = nil
            release(line)
        }
        if !isProposed { askAgain() }
    }

    private func release(_ line: Line) {
        for held in exchange(&line.refused, with: []) + exchange(&line.later, with: []) {
            release(held)
        }
    }

    private func release(_ held: Held) {
        heldBytes -= held.task.record.count
        router.returnToGroup(held.task, of: held.tracker, round: held.round)
        held.round.openInserts -= 1
        router.fanOutLegDone(held.tracker)
    }
}

extension PlanMember {
    /// Whether the route only keeps the member's publishers behind its hand-over.
    var hasEnded: Bool { isStored && options == StoredSubscription.endedMark }
}
