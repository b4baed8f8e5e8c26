/// One client's subscription, from its SUBACK until its session ends, as its own generator saw it.
///
/// Times are nanoseconds since the start of the run. The lists are by the position of a stream in
/// the client's account.
package struct SubscriptionPeriod: Sendable, Codable {
    /// What a member had received and waited for before it returned for the drain.
    private struct Departure: Codable {
        let next: PackedNumbers
        let owedUntil: Int
    }

    package let from: Int
    /// The client has waited long enough for the messages that were answered before this time.
    package var owedUntil = -1
    /// Whether the client left before its generator ended.
    package var hasLeft = false
    /// For a member of a shared group: when the broker must have stopped choosing this session.
    package var releasedAt: Int?
    /// The client's longest wait with an open connection.
    package var longestWait = 0..<0
    /// The first message that is known to have been sent after the SUBACK; `max` if there is none.
    private var first: PackedNumbers
    /// The lowest sequence number received, and one more than the highest. Both are 0 at first.
    private var lowest: PackedNumbers
    private var next: PackedNumbers
    /// The deliveries of the streams that are only counted.
    package var counted = 0
    private var departure: Departure?

    package init(from: Int, first: [UInt32]) {
        self.from = from
        self.first = PackedNumbers(first)
        next = PackedNumbers(first.map { _ in 0 })
        lowest = next
    }

    package mutating func note(_ sequence: UInt32, at position: Int, due: Int) {
        // An older message may be a redelivery, which says nothing about the messages after it.
        if due >= from, sequence < first.values[position] { first.values[position] = sequence }
        if next.values[position] == 0 || sequence < lowest.values[position] {
            lowest.values[position] = sequence
        }
        if sequence >= next.values[position] { next.values[position] = sequence &+ 1 }
    }

    mutating func recall() { departure = Departure(next: next, owedUntil: owedUntil) }

    /// The period as if the member had not returned, for messages that a broker need not queue.
    var withoutRecall: SubscriptionPeriod {
        guard let departure else { return self }
        var period = self
        period.next = departure.next
        period.owedUntil = departure.owedUntil
        return period
    }

    /// The messages from the first to the last that the client received.
    func span(at position: Int) -> Range<UInt32> {
        min(lowest.values[position], next.values[position])..<next.values[position]
    }

    /// The messages that were for the client and that it has had time to receive.
    package func owed(at position: Int, of stream: PublishedStream) -> Range<UInt32> {
        let start = min(first.values[position], stream.sentAtMost(at: from))
        return start..<max(start, settled(at: position, of: stream))
    }

    /// The messages that were answered only after the client's generator had stopped waiting.
    package func unchecked(at position: Int, of stream: PublishedStream) -> Range<UInt32> {
        let start = owed(at: position, of: stream).upperBound
        return start..<(hasLeft ? start : max(start, stream.count))
    }

    /// The messages that a member of a shared group may have taken with it.
    package func abandoned(at position: Int, of stream: PublishedStream) -> Range<UInt32> {
        let start = max(settled(at: position, of: stream), stream.sentAtLeast(at: from))
        return start..<max(start, releasedAt.map(stream.sentAtMost) ?? stream.count)
    }

    /// Whether the client waited for a message that the broker had accepted.
    func hasWaited(for stream: PublishedStream) -> Bool {
        let start = stream.sentAtMost(at: longestWait.lowerBound)
        let end = stream.answeredAtLeast(at: longestWait.upperBound)
        guard !longestWait.isEmpty, start < end else { return false }
        return stream.unconfirmed.count(where: (start..<end).contains) < end - start
    }

    private func settled(at position: Int, of stream: PublishedStream) -> UInt32 {
        max(min(next.values[position], stream.count), stream.answeredAtLeast(at: owedUntil))
    }
}

/// A publisher's history, for times on the clock of one subscriber's generator.
package struct PublishedStream {
    private let history: PublishHistory
    private let publisher: Int
    /// See `ClockOffsets.range`.
    var offset: ClosedRange<Int>
    /// The messages that were refused or are still in flight.
    var unconfirmed: [UInt32] = []
    /// The messages of the whole run.
    let count: UInt32

    package init(_ history: PublishHistory, publisher: Int, offset: ClosedRange<Int>) {
        self.history = history
        self.publisher = publisher
        self.offset = offset
        count = history.sentAtLeast(publisher, at: .max)
    }

    func sentAtMost(at time: Int) -> UInt32 {
        history.sentAtMost(publisher, at: time + offset.upperBound)
    }

    func sentAtLeast(at time: Int) -> UInt32 {
        history.sentAtLeast(publisher, at: time + offset.lowerBound)
    }

    /// 0 for a time before the start, which stands for never.
    func answeredAtLeast(at time: Int) -> UInt32 {
        time < 0 ? 0 : history.answeredAtLeast(publisher, at: time + offset.lowerBound)
    }
}
