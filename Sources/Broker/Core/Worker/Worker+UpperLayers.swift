import Dist
import Inbox
import Policy

extension Worker: UpperLayers {
    func deliverToMember(_ message: inout Message, _ token: FilterToken, mayQueue: Bool) -> Bool {
        groupHandler.deliverToMember(&message, token, mayQueue: mayQueue)
    }

    func returnDenied(
        _ message: inout Message, _ entry: PushedEntry, to membership: GroupMembership,
        _ session: SessionHandle
    ) -> Bool { groupHandler.returnDenied(&message, entry, to: membership, session) }

    func flushAcknowledgements(of membership: GroupMembership) {
        groupHandler.flushAcknowledgements(of: membership)
    }

    func leaveWhenSettled(_ membership: GroupMembership) {
        groupHandler.leaveWhenSettled(membership)
    }

    func returnEntry(
        _ message: inout Message, _ entry: PushedEntry, toFormerGroup id: [UInt8],
        _ session: SessionHandle
    ) -> Bool { groupHandler.returnEntry(&message, entry, toFormerGroup: id, session) }

    func transferred(_ lease: GroupLease, _ outcome: InsertOutcome?, _ task: InsertTask) {
        groupHandler.transferred(lease, outcome, task)
    }

    func replayInserted(_ copy: ReplayedCopy, _ outcome: InsertOutcome?) {
        replayer.replayInserted(copy, outcome)
    }

    func readsStreams(_ session: SessionHandle) -> Bool {
        subscriptionHandler.readsStreams(session)
    }

    func recordStreamLoss(of message: borrowing Message, _ session: SessionHandle) {
        subscriptionHandler.recordStreamLoss(of: message, session)
    }

    func resumeReplays(_ session: SessionHandle) { subscriptionHandler.resumeReplays(session) }

    func sendQueued(_ session: SessionHandle) { connectionHandler.sendQueued(session) }

    func accept(_ attachment: AttachResult?, _ session: SessionHandle) {
        connectionHandler.accept(attachment, session)
    }

    func closeConnection(
        _ session: SessionHandle, _ event: @autoclosure () -> Event, because cause: EventCause?
    ) { connectionHandler.closeConnection(session, event(), because: cause) }
}
