import Base
import MQTT
import Policy

/// Decides when a client is too far behind for QoS 0, which cannot slow its publisher.
///
/// A backlog beyond `burstBytesMin` uses only spare memory, and at most as much as is still spare.
/// One slow reader therefore leaves room for the bursts of others.
extension Deliverer {
    /// Whether the client has too much unread output for a further QoS 0 message.
    @inline(__always)
    func isTooSlow(_ session: SessionHandle) -> Bool {
        session.pointee.flags.contains(.outputFull) && exceedsBurst(session)
    }

    /// Called before a message is written that `isTooSlow` would have stopped.
    @inline(__always)
    func allowBurst(_ message: inout Message, _ qos: QoS, _ session: SessionHandle) {
        guard qos == .atMostOnce, session.pointee.flags.contains(.outputFull) else { return }
        services.output.allowBurst(adding: message.payload.count, session)
    }

    @inline(never)
    private func exceedsBurst(_ session: SessionHandle) -> Bool {
        let tenant = session.pointee.tenant
        // Otherwise the pause might never end.
        if session.pointee.pause.isFor(.outputBacklog) { return true }
        if services.output.memory.isFull(tenant) {
            return services.output.isAbove(OutputBacklogs.bytesMin, session)
        }
        let usual = WorkerLimits.burstBytesMin + session.pointee.outputAllowance
        guard services.output.isAbove(usual, session) else { return false }
        let unsent = services.output.unsentCount(session)
        let shares = nodeLoad.shares(services.limits)
        return services.output.backlogs.readRate(of: session)
            .needsLonger(than: WorkerLimits.burstSecondsMax, for: unsent)
            || !shares.hasRoom(forBurst: unsent) || !hasSpareMemory(unsent, tenant, shares)
    }
}
