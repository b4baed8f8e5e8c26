import Base
import Inbox
import NodeAPI
import Policy

/// Counts the unread messages of the readers of streams, for one request.
///
/// It blocks the thread that uses the channel, and asks for the state of each stream once. After
/// its deadline it reads no more messages, and their number is unknown.
package struct StreamBacklogs {
    /// The pages of each partition that an operator's request examines for a filter.
    package static let pagesMax = 128

    private let channel: NodeChannel
    private let pagesMax: Int
    private let deadline: Instant
    private var counters: [StreamLayout: BacklogCounter] = [:]

    package init(_ channel: NodeChannel, pagesMax: Int = StreamBacklogs.pagesMax) {
        self.channel = channel
        self.pagesMax = pagesMax
        deadline = channel.now + ManagementLimits.requestTime
    }

    /// Returns nil if a partition that the reader needs is unavailable.
    package mutating func count(
        in stream: StoredStream, from cursor: StreamCursor, filters: [[UInt8]],
        isOwn: (Int) -> Bool = { _ in true }
    ) -> StreamBacklog? {
        let partitions = StreamPartitions(stream, channel)
        let counter = counters[stream.layout] ?? makeCounter(stream)
        counters[stream.layout] = counter
        let end = deadline
        return counter.count(from: cursor, filters: filters, isOwn: isOwn) { read in
            partitions.channel.now < end ? try? partitions.read(read) : nil
        }
    }

    private func makeCounter(_ stream: StoredStream) -> BacklogCounter {
        let responses = StreamPartitions.responses(of: [stream], channel)[0]
        return BacklogCounter(
            responses.map { $0.flatMap(PartitionState.decode) }, tenant: stream.tenant.bytes,
            topics: stream.topics.map { Array($0.utf8) }, now: channel.messageTime,
            pagesMax: pagesMax)
    }
}
