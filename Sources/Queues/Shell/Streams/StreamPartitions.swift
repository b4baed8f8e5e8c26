import Base
import Inbox
import MQTT
import NodeAPI
import Policy

/// The operations on the partitions of one stream. They block the thread that uses the channel.
package struct StreamPartitions {
    package let record: StoredStream
    package let channel: NodeChannel

    package init(_ record: StoredStream, _ channel: NodeChannel) {
        self.record = record
        self.channel = channel
    }

    package subscript(partition: Int) -> ManagedQueue {
        let name = record.layout.partition(partition, of: record.tenant.bytes)
        return ManagedQueue(
            AdminSessionName(tenant: record.tenant, clientID: name.clientID), channel)
    }

    /// The responses to `InboxQuery.streamState`, by stream and partition; nil for a silent range.
    package static func responses(of records: [StoredStream], _ channel: NodeChannel)
        -> [[[UInt8]?]]
    {
        let queues = records.flatMap { record in
            (0..<record.partitions).map { StreamPartitions(record, channel)[$0] }
        }
        var responses = channel.wait(for: queues.map { $0.send(.streamState($0.session)) })[...]
        return records.map { (0..<$0.partitions).map { _ in responses.removeFirst()?.bytes } }
    }

    package func ends() throws(QueueError) -> [UInt64] { try states().map(\.end) }

    func states() throws(QueueError) -> [PartitionState] {
        try Self.responses(of: [record], channel)[0].map { response throws(QueueError) in
            guard let state = response.flatMap(PartitionState.decode) else {
                throw QueueError(.refused(.busy))
            }
            return state
        }
    }

    /// Asks only the partitions that the filter needs. See `StreamBounds` for `resolvesOldest`.
    package func bounds(at start: StreamStart, filter: [UInt8] = [], resolvesOldest: Bool)
        throws(QueueError) -> StreamBounds
    {
        let key = record.layout.onlyKey(of: filter)
        let needed = key.map { [$0.partition] } ?? Array(0..<record.partitions)
        let numbers = needed.map { number -> UInt32? in
            self[number].send(.streamState(self[number].session))
        }
        var bounds = StreamBounds(record.layout, at: start)
        for (number, response) in zip(needed, channel.wait(for: numbers)) {
            guard let state = response?.bytes.flatMap(PartitionState.decode) else {
                throw QueueError(.refused(.busy))
            }
            bounds.record(state, of: number, resolvesOldest: resolvesOldest)
        }
        for (number, check) in bounds.checks(of: needed, tenant: record.tenant.bytes) {
            bounds.record(try read(check), of: number)
        }
        return bounds
    }

    package func read(_ read: StreamRead) throws(QueueError) -> StreamPage {
        let queue = ManagedQueue(
            AdminSessionName(tenant: record.tenant, clientID: read.partition.clientID), channel)
        let deadline = channel.now + ManagementLimits.requestTime
        repeat {
            let bytes = try queue.query(.streamRead(read))
            if let page = StreamPage.decode(bytes) { return page }
            guard InboxResult.status(of: bytes) == .crowded else {
                throw QueueError(.notFound, "\(record.subject) was deleted")
            }
            channel.runtime.wait(for: ManagementLimits.crowdedPause)
        } while channel.now < deadline
        throw QueueError(.refused(.busy))
    }

    /// Also returns the messages whose own expiry has passed, so that a sink can count them. A page
    /// that begins beyond the stream's age is read as usual, and so has a gap.
    package func readWithExpired(_ usual: StreamRead) throws(QueueError) -> StreamPage {
        var timeless = usual
        timeless.now = .zero
        let page = try read(timeless)
        let oldest = page.items.first.flatMap { item in
            page.bytes[item.record].withUnsafeBytes {
                MessageRecord.origin(of: RawSpan(_unsafeBytes: $0))?.publishedAt.milliseconds
            }
        }
        guard let oldest, oldest &+ record.ageMilliseconds <= usual.now.milliseconds else {
            return page
        }
        return try read(usual)
    }

    /// Finds the start of a cursor that has a search.
    package func seek(_ cursor: StreamCursor, filter: [UInt8]) throws(QueueError) -> StreamCursor {
        var reader = StreamReader(cursor, tenant: record.tenant.bytes, filter: filter)
        let deadline = channel.now + ManagementLimits.operationTime
        while reader.isSeeking, let next = reader.nextRead(now: channel.messageTime) {
            guard channel.now < deadline else {
                throw QueueError(
                    .unavailable,
                    "the start was not found in time; name one key in the filter, or "
                        + "use order=newest"
                )
            }
            reader.receive(try read(next)) { _ in .skipped }
        }
        return reader.cursor
    }
}
