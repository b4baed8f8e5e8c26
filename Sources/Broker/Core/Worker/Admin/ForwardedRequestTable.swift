import Base
import NodeAPI

/// Admin requests that this worker has forwarded to other nodes and that have no response yet.
///
/// Owned by an `AdminHandler`. Bounded by `NodeRequestLimits.openMax`.
struct ForwardedRequestTable {
    /// Forwarded admin requests, by ticket.
    private var open: [UInt64: (node: NodeID, sentAt: Instant)] = [:]

    /// Returns false if the table is full.
    mutating func add(_ ticket: UInt64, to node: NodeID, now: Instant) -> Bool {
        if open.count >= NodeRequestLimits.openMax {
            // A response can be lost with its link. The requester has timed out by now.
            open = open.filter { $0.value.sentAt + NodeRequestLimits.responseWithin > now }
        }
        guard open.count < NodeRequestLimits.openMax else { return false }
        open[ticket] = (node, now)
        return true
    }

    /// Returns false if the ticket is not known.
    mutating func remove(_ ticket: UInt64) -> Bool { open.removeValue(forKey: ticket) != nil }

    /// Removes the requests to a node, and returns their tickets in the order of sending.
    mutating func removeAll(to node: NodeID) -> [UInt64] {
        let tickets = open.filter { $0.value.node == node }.keys.sorted()
        for ticket in tickets { open[ticket] = nil }
        return tickets
    }
}
