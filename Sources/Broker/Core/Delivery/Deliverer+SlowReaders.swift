import Base
import MQTT
import Policy

/// Decides when a client is too far behind for QoS 0, which cannot slow its publisher.
///
/// A backlog beyond `burstBytesMin` uses only spare memory, and at most as much as is still spare.
/// One slow reader therefore leaves room for the bursts of others.
extension Deliverer {
    /// Drops a QoS 0 message if the client has too much unread output, and returns true if it did.
    @inline(__always)
    func isTooSlow(_ message: borrowing Message, _ qos: QoS, _ session: SessionHandle) -> Bool {
        qos == .atMostOnce && session.pointee.flags.contains(.outputFull)
            && dropIfTooSlow(message, session)
    }

    @inline(never)
    private func dropIfTooSlow(_ message: borrowing Message, _ session: SessionHandle) -> Bool {
        guard dropsQoS0(session) else {
            services.output.allowBurst(adding: message.payload.count, session)
            return false
        }
        let tenant = session.pointee.tenant
        services.reportSlowConsumer(session)
        services.drop(
            .slowConsumer, message, session,
            because: services.output.memory.isFull(tenant)
                ? services.memoryVerdict(tenant).cause : nil)
        return true
    }

    /// Whether the next QoS 0 message for a client with a full output would be dropped.
    func dropsQoS0(_ session: SessionHandle) -> Bool {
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
