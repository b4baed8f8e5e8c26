import Base
import NodeAPI
import Policy

/// The batches of sources and republishing sinks in which a publish has failed. The connector
/// repeats its batch from there, so the later messages are refused, and cannot overtake it.
///
/// Owned by one worker. A channel has one batch in flight, so only its latest is kept.
struct FailedBatches {
    /// More than can publish at once. An older generation thus has only closed channels.
    private static let channelsMax = 8_192

    private var latest = TwoGenerations<UInt32, (batch: UInt32, reason: DropReason)>()

    /// The batch's waiting publishes are dropped for the `reason` of its first failure.
    mutating func insert(_ ticket: UInt64, _ reason: DropReason) {
        guard ConnectorTicket.matches(ticket) else { return }
        let reason = failure(before: .admin(ticket)) ?? reason
        if latest.newerCount >= Self.channelsMax { latest.rotate() }
        latest.insert(
            (ConnectorTicket.batch(of: ticket), reason), for: ConnectorTicket.channel(of: ticket))
    }

    /// Called when a publish arrives. Numbers wrap around, so a new batch clears the channel.
    mutating func admits(_ ticket: UInt64) -> Bool {
        guard ConnectorTicket.matches(ticket) else { return true }
        if failure(before: .admin(ticket)) != nil { return false }
        _ = latest.remove(ConnectorTicket.channel(of: ticket))
        return true
    }

    func failure(before origin: PublishOrigin) -> DropReason? {
        guard case .admin(let ticket) = origin, ConnectorTicket.matches(ticket),
            let failed = latest[ConnectorTicket.channel(of: ticket)]
        else { return nil }
        return failed.batch == ConnectorTicket.batch(of: ticket) ? failed.reason : nil
    }
}

extension PublishOrigin {
    /// Whether a source or a republishing sink waits for the outcome.
    var isConnector: Bool {
        if case .admin(let ticket) = self { ConnectorTicket.matches(ticket) } else { false }
    }
}
