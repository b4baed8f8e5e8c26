import Dist
import Policy

extension Worker {
    /// Returns true if a message for many persistent sessions was rejected, and has had no effect.
    /// If its publisher would not repeat it by itself, connected subscribers still get it.
    @inline(never)
    func refusesBroadcast(
        _ message: inout Message, _ plan: RoutePlan, _ progress: inout FanOutProgress
    ) -> Bool {
        guard services.tenants[message.tenant].pointee.account.stopped.contains(.broadcasts) else {
            return false
        }
        switch progress.origin {
        case .outbox, .group: return false
        case .none, .session, .batch, .admin:
            if progress.origin.canBeHeld(services.sessions) {
                return refusesToStore(&message, plan, progress.origin)
            }
            progress.hasSpace = false
            progress.source?.lacksMemory = true
            return false
        }
    }
}
