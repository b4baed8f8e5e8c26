import Base
import NodeAPI

/// The admin requests from other nodes that this worker is executing, and where to send each
/// response.
///
/// Each request gets a local ticket from a range of values that `AdminGateway` never uses.
struct RemoteRequestTable {
    struct Requester {
        var address: WorkerAddress
        /// The ticket that the sender used.
        var ticket: UInt64
    }

    private static let mark: UInt64 = 1 << 63
    private var open: [UInt64: Requester] = [:]
    private var lastTicket = mark

    /// Returns the request's local ticket, or nil if too many requests are pending.
    mutating func add(_ requester: Requester) -> UInt64? {
        guard open.count < NodeRequestLimits.openMax else { return nil }
        lastTicket = (lastTicket &+ 1) | Self.mark
        open[lastTicket] = requester
        return lastTicket
    }

    mutating func take(_ ticket: UInt64) -> Requester? {
        ticket & Self.mark == 0 ? nil : open.removeValue(forKey: ticket)
    }
}
