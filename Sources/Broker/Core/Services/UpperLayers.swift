import Dist
import Inbox
import NodeAPI
import Policy

/// The calls that a layer of `Worker` makes to a layer above it. There are no others.
///
/// They are synchronous, because deferring one would reorder a client's packets. So a caller must
/// expect that the session has changed or closed when the call returns.
protocol UpperLayers: AnyObject {
    // Of `GroupHandler`.
    func deliverToMember(_ message: inout Message, _ token: FilterToken, mayQueue: Bool) -> Bool
    func returnDenied(
        _ message: inout Message, _ entry: PushedEntry, to membership: GroupMembership,
        _ session: SessionHandle
    ) -> Bool
    func flushAcknowledgements(of membership: GroupMembership)
    func leaveWhenSettled(_ membership: GroupMembership)
    func returnEntry(
        _ message: inout Message, _ entry: PushedEntry, toFormerGroup id: [UInt8],
        _ session: SessionHandle
    ) -> Bool
    func transferred(_ lease: GroupLease, _ outcome: InsertOutcome?, _ task: InsertTask)

    // Of `RetainedReplayer`.
    func replayInserted(_ copy: ReplayedCopy, _ outcome: InsertOutcome?)

    // Of `SubscriptionHandler`.
    func readsStreams(_ session: SessionHandle) -> Bool
    func recordStreamLoss(of message: borrowing Message, _ session: SessionHandle)
    func resumeReplays(_ session: SessionHandle)

    // Of `ConnectionHandler`.
    func sendQueued(_ session: SessionHandle)
    func accept(_ attachment: AttachResult?, _ session: SessionHandle)
    func closeConnection(
        _ session: SessionHandle, _ event: @autoclosure () -> Event, because cause: EventCause?)

    // Of `Worker`.
    func respondToAdmin(_ ticket: UInt64, _ response: AdminResponse)
}
