import Base
import Inbox
import Policy

/// What a connection to a persistent session can take from its inbox, and send to it.
extension Session {
    /// The message credit: as many messages as the client accepts. A client that reads slowly gets
    /// only the tenant's minimum send window.
    func creditMessages(_ tenants: borrowing TenantRegistry) -> Int {
        let earned = min(
            windows.pacer.windowBytes / WorkerLimits.pushCreditBytesPerMessage,
            WorkerLimits.pushCreditMessagesMax)
        let most = min(
            Int(windows.receiveMaximum),
            max(earned, WorkerLimits.pushCreditMessages))
        guard flags.contains(.outputFull) else { return most }
        return min(most, tenants[tenant].pointee.settings.sendWindowMin)
    }

    /// The byte credit. For a client with a bandwidth limit, it is at most one second of that
    /// bandwidth.
    func creditBytes(_ tenants: borrowing TenantRegistry) -> Int {
        guard flags.contains(.metersOutput) else {
            let window = windows.pacer.windowBytes
            return min(max(window, WorkerLimits.pushCreditBytes), WorkerLimits.pushCreditBytesMax)
        }
        let limit = tenants[tenant].pointee.settings.outboundBytesPerSecond
        return limit == 0
            ? WorkerLimits.pushCreditBytes : min(limit, WorkerLimits.pushCreditBytes)
    }

    /// The membership in the ordered group that has this `OrderedGroupMark`.
    func membership(mark: UInt32?) -> GroupMembership? {
        mark.flatMap { cold?.share?.membership(mark: $0) }
    }

    /// Whether an acknowledgement may have to be passed on to a shared group.
    var usesGroups: Bool { cold?.share != nil || stored?.transferred.isEmpty == false }

    /// The number of publishes from earlier connections that the client has not resumed. They do
    /// not count against the MQTT 5.0 Receive Maximum, which starts afresh with each connection.
    var resumedCount: Int {
        guard !windows.pausesAtLimit else { return 0 }
        return stored?.resumedIDs.count ?? 0
    }

    /// Whether PUBREC waits for the outcome. Under a drop policy the outcome does not affect the
    /// publisher, so PUBREC is sent as soon as the outbox put completes.
    var awaitsOutcomes: Bool {
        stored?.limits.policy == .backpressure
    }
}
