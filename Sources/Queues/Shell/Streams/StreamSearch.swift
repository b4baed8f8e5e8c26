import Base
import Inbox
import NodeAPI
import Policy
import Sinks

/// Reads messages of a stream for one request of the API. It merges the partitions by time, and
/// keeps the order within each.
///
/// It holds one page of each partition, and stops after `timeMax`. `cursor` continues it.
package struct StreamSearch {
    /// The parameters of an HTTP request.
    package struct Query: Sendable {
        /// Empty for all topics.
        package var filter: [UInt8] = []
        package var start = "earliest"
        /// Exclusive.
        package var until: WallTime?
        package var isNewestFirst = false
        package var cursor: String?
        package var messagesMax = StreamLimits.pageMessages

        package init() {}
    }

    /// A message with its position.
    package struct Found: Sendable {
        package let position: String
        package let message: SinkMessage
        fileprivate let offset: UInt64
    }

    private struct Lane {
        /// The offsets that have not been returned. The lower bound is 0 for the oldest.
        var span: Range<UInt64>
        var page: ArraySlice<Found> = []
        /// Where the page ends.
        var next: UInt64 = 0
    }

    /// A search of many partitions holds about as many bytes as this number of whole pages.
    private static let pagesMax = 4
    /// A search then returns what it has, well before its request times out.
    private static let timeMax = Duration.seconds(5)

    /// Whether the stream no longer has some of the requested messages.
    package private(set) var hasGap = false
    package private(set) var times = 0...UInt64.max
    private let partitions: StreamPartitions
    private let query: Query
    private let tag: UInt32?
    private var lanes: [Lane] = []
    private var deadline = Instant.zero

    package init(_ query: Query, in record: StoredStream, _ administration: StreamAdministration)
        throws(QueueError)
    {
        let key = record.layout.onlyKey(of: query.filter)
        partitions = StreamPartitions(record, administration.channel)
        self.query = query
        tag = key?.tag
        if let cursor = query.cursor { try resume(cursor) } else { try begin(only: key?.partition) }
        deadline = partitions.channel.now + Self.timeMax
    }

    private mutating func begin(only partition: Int?) throws(QueueError) {
        let now = partitions.channel.wallTime
        guard
            let start = StreamStart(query.start, in: partitions.record, now: now)
                ?? StreamStart("since=" + query.start, in: partitions.record, now: now)
        else {
            throw QueueError(.queryInvalid, "'start' must be " + StreamStart.forms)
        }
        let bounds = try partitions.bounds(at: start, filter: query.filter, resolvesOldest: false)
        let ends = bounds.ends
        guard let first = bounds.cursor else {
            throw QueueError(
                .queryInvalid, "'start' names a position that the stream has not reached")
        }
        let since: UInt64 = if case .since(let time) = start { time.milliseconds } else { 0 }
        let until = query.until?.milliseconds ?? .max
        guard since < until else {
            throw QueueError(.queryInvalid, "'until' must be after 'start'")
        }
        let found = try partitions.seek(first, filter: query.filter)
        times = since...until - 1
        hasGap = !found.gaps.isEmpty
        lanes = ends.indices.map {
            Lane(span: partition ?? $0 == $0 ? found.offsets[$0]..<ends[$0] : 0..<0)
        }
    }

    /// Nil once everything has been returned.
    package var cursor: String? {
        guard lanes.contains(where: { !$0.span.isEmpty }) else { return nil }
        let numbers =
            [partitions.record.number, times.lowerBound, times.upperBound]
            + lanes.flatMap { [$0.span.lowerBound, $0.span.upperBound] }
        return numbers.map { String($0, radix: 36) }.joined(separator: ".")
    }

    private mutating func resume(_ cursor: String) throws(QueueError) {
        let numbers = cursor.split(separator: ".").compactMap { UInt64($0, radix: 36) }
        let pairs = stride(from: 1, to: numbers.count - 1, by: 2).map {
            (numbers[$0], numbers[$0 + 1])
        }
        guard numbers.first == partitions.record.number,
            pairs.count == 1 + partitions.record.partitions, pairs.allSatisfy(<=)
        else {
            throw QueueError(.queryInvalid, "'cursor' is not one of this stream; begin without it")
        }
        times = pairs[0].0...pairs[0].1
        lanes = pairs.dropFirst().map { Lane(span: $0..<$1) }
    }

    /// Returns nil at the end, and when the time is over.
    package mutating func next() throws(QueueError) -> Found? {
        var best: (number: Int, time: WallTime)?
        for number in lanes.indices {
            while lanes[number].page.isEmpty, !lanes[number].span.isEmpty {
                guard partitions.channel.now < deadline else { return nil }
                try partitions.channel.searchTurns.take(for: partitions.record.tenant) {
                    () throws(QueueError) in try fill(number)
                }
            }
            guard let time = lanes[number].page.first?.message.time else { continue }
            if best.map({ query.isNewestFirst ? time >= $0.time : time < $0.time }) ?? true {
                best = (number, time)
            }
        }
        guard let number = best?.number else { return nil }
        defer { narrow(number) }
        return lanes[number].page.removeFirst()
    }

    private mutating func fill(_ number: Int) throws(QueueError) {
        let span = lanes[number].span
        var read = StreamRead(
            partitions[number].session,
            offset: query.isNewestFirst ? span.upperBound : span.lowerBound)
        read.filter = query.filter
        read.tag = tag
        read.times = times
        read.isBackward = query.isNewestFirst
        read.now = partitions.channel.messageTime
        if lanes[number].next == 0 { read.messagesMax = min(query.messagesMax, read.messagesMax) }
        if tag == nil { read.bytesMax /= (lanes.count + Self.pagesMax - 1) / Self.pagesMax }
        let page = try partitions.read(read)
        hasGap = hasGap || page.hasGap
        if query.isNewestFirst {
            // A restore or recovery changes the upper bits of the offsets.
            let reached = max(page.next, span.lowerBound)
            let isTrimmed = page.isLast && span.lowerBound > 0 && reached > span.lowerBound
            hasGap =
                hasGap || isTrimmed
                || StreamOffset.recoveries(before: reached)
                    != StreamOffset.recoveries(before: span.upperBound)
        }
        lanes[number].page =
            page.items.filter { span.contains($0.offset) }.compactMap { offset, range in
                page.bytes[range].withUnsafeBytes { SinkMessage(record: RawSpan(_unsafeBytes: $0)) }
                    .map {
                        Found(
                            position: "\(number)-\(offset)-\($0.time.milliseconds)", message: $0,
                            offset: offset)
                    }
            }[...]
        lanes[number].next = page.isLast && query.isNewestFirst ? 0 : page.next
        narrow(number)
    }

    private mutating func narrow(_ number: Int) {
        let lane = lanes[number]
        let rest =
            query.isNewestFirst
            ? 0..<(lane.page.first.map { $0.offset + 1 } ?? lane.next)
            : (lane.page.first?.offset ?? lane.next)..<UInt64.max
        lanes[number].span = rest.clamped(to: lane.span)
    }
}
