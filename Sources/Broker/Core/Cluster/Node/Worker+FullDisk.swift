import Dist
import MQTT

extension Worker {
    /// Checks a message that may have to be stored while space is short. Returns true if the
    /// message was rejected, in which case it has had no effect. If no publisher can be notified,
    /// the message is not rejected, and persistent sessions may miss it.
    func refusesToStore(
        _ message: inout Message, _ plan: RoutePlan, _ origin: PublishOrigin
    ) -> Bool {
        switch origin {
        case .session, .batch, .admin:
            if services.isTooLateToRefuse(message) { return false }
            if plan.stored.isEmpty, !isForGroupInbox(&message, plan) { return false }
            finish(origin, .refused(.quotaExceeded))
            return true
        case .none, .outbox, .group: return false
        }
    }
}
