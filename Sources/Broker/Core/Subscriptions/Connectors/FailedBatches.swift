import Base
import NodeAPI

/// The batches of sources and republishing sinks in which a publish has failed. The connector
/// repeats its batch from there, so the later messages are refused, and cannot overtake it.
///
/// Owned by one worker. A channel has one batch in flight, so only its latest is kept.
struct FailedBatches {
    /// More than can publish at once. An older generation thus has only closed channels.
    private static let channelsMax = 8_192

    private var latest = TwoGenerations<UInt32, UInt32>()

    mutating func insert(_ ticket: UInt64) {
        guard ConnectorTicket.matches(ticket) else { return }
        if latest.newerCount >= Self.channelsMax { latest.rotate() }
        latest.insert(ConnectorTicket.batch(of: ticket), for: ConnectorTicket.channel(of: ticket))
    }

    /// Called when a publish arrives. Numbers wrap around, so a new batch clears the channel.
    mutating func admits(_ ticket: UInt64) -> Bool {
        guard ConnectorTicket.matches(ticket) else { return true }
        if contains(.admin(ticket)) { return false }
        _ = latest.remove(ConnectorTicket.channel(of: ticket))
        return true
    }

    func contains(_ origin: PublishOrigin) -> Bool {
        guard case .admin(let ticket) = origin, ConnectorTicket.matches(ticket) else {
            return false
        }
        return latest[ConnectorTicket.channel(of: ticket)] == ConnectorTicket.batch(of: ticket)
    }
}

extension PublishOrigin {
    /// Whether a source or a republishing sink waits for the outcome.
    var isConnector: Bool {
        if case .admin(let ticket) = self { ConnectorTicket.matches(ticket) } else { false }
    }
}
