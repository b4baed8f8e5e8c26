import Inbox
import MQTT

/// Gives messages back to the ordered groups that a session has left with its mount point.
extension GroupHandler {
    /// Returns false if the entry of the session's own queue must stay there.
    func returnEntry(
        _ message: inout Message, _ entry: PushedEntry, toFormerGroup id: [UInt8],
        _ session: SessionHandle
    ) -> Bool {
        guard entry.sequence != 0, mayReturn(entry) else { return false }
        let group = SessionName(
            tenant: services.tenants.name(of: session.pointee.tenant), clientID: id)
        router.returnToGroup(GroupReturn(group: group, record: message.record()))
        return true
    }

    /// Whether an entry of a persistent member's own queue can go back to its group. Only QoS 1 may
    /// go to another member if this one may have received it [MQTT-4.8.2-5].
    func mayReturn(_ entry: PushedEntry) -> Bool {
        (!entry.flags.isRedelivery || entry.flags.level == .atLeastOnce)
            && !router.hasTooManyReturns
    }
}
