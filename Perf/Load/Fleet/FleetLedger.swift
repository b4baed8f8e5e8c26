import Base

/// Follows each message of a generator until it has been both acknowledged and received.
///
/// A subscriber is owed every acknowledged message, unless it has a clean session that has ended.
/// Owned by the generator's loop. Bounded by `messagesMax`.
package struct FleetLedger {
    private struct Message {
        let number: UInt64
        let sentAt: Instant
        let debt: FleetCounts.Counter
        var isAcknowledged = false
    }

    private static let messagesMax = 1 << 20
    /// The publishes that one client may have in flight.
    private static let window = 32

    package internal(set) var counts = FleetCounts()
    /// By subscriber: the messages that have not arrived.
    private var expected: [Int: [Message]] = [:]
    /// By publisher: the messages that have no PUBACK.
    private var inFlight: [Int: [(packetID: UInt16, number: UInt64, subscriber: Int)]] = [:]

    package init() {}

    /// Returns the packet ID and the number of a new message, or nil if the publisher must wait.
    package mutating func publish(
        from publisher: Int, to subscriber: Int, isPersistent: Bool, now: Instant
    ) -> (packetID: UInt16, number: UInt64)? {
        guard inFlight[publisher]?.count ?? 0 < Self.window,
            counts[.published] - counts[.received] < Self.messagesMax
        else { return nil }
        counts[.published] += 1
        let number = UInt64(counts[.published])
        let packetID = (inFlight[publisher]?.last?.packetID ?? 0) % .max + 1
        inFlight[publisher, default: []].append((packetID, number, subscriber))
        let debt: FleetCounts.Counter = isPersistent ? .owedToPersistent : .owedToClean
        expected[subscriber, default: []].append(Message(number: number, sentAt: now, debt: debt))
        return (packetID, number)
    }

    package mutating func acknowledge(_ packetID: UInt16, of publisher: Int, isAccepted: Bool) {
        guard let index = inFlight[publisher]?.firstIndex(where: { $0.packetID == packetID }),
            let (_, number, subscriber) = inFlight[publisher]?.remove(at: index)
        else { return }
        counts[isAccepted ? .acknowledged : .unconfirmed] += 1
        guard isAccepted, let position = position(number, subscriber),
            let debt = expected[subscriber]?[position].debt
        else { return }
        expected[subscriber]?[position].isAcknowledged = true
        counts[debt] += 1
    }

    package mutating func receive(_ number: UInt64, by subscriber: Int, now: Instant) {
        guard let position = position(number, subscriber),
            let message = expected[subscriber]?.remove(at: position)
        else { return counts[.duplicates] += 1 }
        counts[.received] += 1
        counts.recordLatency(nanoseconds: now.nanoseconds(since: message.sentAt))
        if message.isAcknowledged { counts[message.debt] -= 1 }
    }

    package mutating func disconnect(_ client: Int, isPersistent: Bool) {
        counts[.unconfirmed] += inFlight.removeValue(forKey: client)?.count ?? 0
        guard !isPersistent, let missed = expected.removeValue(forKey: client) else { return }
        counts[.owedToClean] -= missed.count(where: \.isAcknowledged)
    }

    private func position(_ number: UInt64, _ subscriber: Int) -> Int? {
        expected[subscriber]?.firstIndex { $0.number == number }
    }
}
