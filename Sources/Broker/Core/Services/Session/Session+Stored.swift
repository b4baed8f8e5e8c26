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

    /// Whether a pushed entry can be sent now. It must wait if the client's bandwidth is used up,
    /// if an in-flight message has the same packet ID, or if the client's Receive Maximum is used
    /// up by messages from shared groups or an earlier leader. It also waits for a review of the
    /// session's subscriptions, during which deliveries are checked.
    func mayPush(_ sequence: UInt64, _ pushed: PushFlags) -> Bool {
        if phase == .subscribing { return false }
        if !flags.isDisjoint(with: [.outputHeld, .checksDelivery]), !pushed.owesPubrel,
            flags.contains(.outputHeld) || stored?.awaitsReview == true
        {
            return false
        }
        if pushed.qos == 0 { return true }
        // The sequence can be far ahead of the in-flight ones if the inbox has dropped the entries
        // in between.
        return windows.outbound.hasRoom(for: sequence)
            && (pushed.owesPubrel || windows.hasSendQuota)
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
