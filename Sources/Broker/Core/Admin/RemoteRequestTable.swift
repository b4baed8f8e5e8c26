import Base

/// Requests of other nodes that are carried out here, and who waits for the answers.
///
/// They get tickets of their own, which no `AdminGateway` gives out.
struct RemoteRequestTable {
    struct Requester {
        var address: WorkerAddress
        /// The ticket under which it asked.
        var ticket: UInt64
    }

    private static let mark: UInt64 = 1 << 63
    private var open: [UInt64: Requester] = [:]
    private var lastTicket = mark

    /// Nil if too many wait already.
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
