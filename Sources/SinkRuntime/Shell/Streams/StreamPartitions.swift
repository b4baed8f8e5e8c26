import Base
import EventLoops
import Inbox
import NodeAPI
import Policy

/// The operations on the partitions of one stream. They block the thread that uses the channel.
struct StreamPartitions {
    let record: StoredStream
    let channel: NodeChannel

    init(_ record: StoredStream, _ channel: NodeChannel) {
        (self.record, self.channel) = (record, channel)
    }

    subscript(partition: Int) -> SinkQueue {
        let name = record.layout.partition(partition, of: record.tenant.bytes)
        return SinkQueue(AdminSessionName(tenant: record.tenant, clientID: name.clientID), channel)
    }

    /// The responses to `InboxQuery.streamState`, by stream and partition; nil for a silent range.
    static func responses(of records: [StoredStream], _ channel: NodeChannel) -> [[[UInt8]?]] {
        let queues = records.flatMap { record in
            (0..<record.partitions).map { StreamPartitions(record, channel)[$0] }
        }
        var responses = channel.wait(for: queues.map { $0.send(.streamState($0.session)) })[...]
        return records.map { (0..<$0.partitions).map { _ in responses.removeFirst()?.bytes } }
    }

    /// Takes one step towards this revision of the definition. Returns whether it is in force.
    func reconcile(revision: UInt64) -> Bool {
        let responses = Self.responses(of: [record], channel)[0]
        let requests = responses.enumerated().map { partition, response -> UInt32? in
            guard let response else { return nil }
            let state = PartitionState.decode(response)
            guard
                record.isDeleted
                    || state?.hasIntents != true
                        && !StoredStream.isInForce(state, revision: revision)
            else { return nil }
            let command = record.command(for: partition, state, revision: revision)
            return channel.send(self[partition].request(.command(command.encoded)))
        }
        let results = channel.wait(for: requests)
        guard record.isDeleted else {
            return responses.allSatisfy {
                StoredStream.isInForce($0.flatMap(PartitionState.decode), revision: revision)
            }
        }
        guard results.allSatisfy({ $0?.bytes != nil }) else { return false }
        return channel.remove(record.key, revision: revision)
    }

    func ends() throws(SinkError) -> [UInt64] {
        try Self.responses(of: [record], channel)[0].map { response throws(SinkError) in
            guard let state = response.flatMap(PartitionState.decode) else {
                throw SinkError(.refused(.busy))
            }
            return state.end
        }
    }

    func read(_ read: StreamRead) throws(SinkError) -> StreamPage {
        let queue = SinkQueue(
            AdminSessionName(tenant: record.tenant, clientID: read.partition.clientID), channel)
        let deadline = EventLoop.clock + SinkLimits.requestTime
        repeat {
            let bytes = try queue.query(.streamRead(read))
            if let page = StreamPage.decode(bytes) { return page }
            guard InboxResult.status(of: bytes) == .crowded else {
                throw SinkError(.notFound, "\(record.subject) was deleted")
            }
            ThreadPause.wait(for: .milliseconds(10))
        } while EventLoop.clock < deadline
        throw SinkError(.refused(.busy))
    }

    /// Finds the start of a cursor that has a search.
    func seek(_ cursor: StreamCursor, filter: [UInt8]) throws(SinkError) -> StreamCursor {
        var reader = StreamReader(cursor, tenant: record.tenant.bytes, filter: filter)
        let deadline = EventLoop.clock + SinkLimits.operationTime
        while reader.isSeeking, let next = reader.nextRead(now: channel.messageTime) {
            guard EventLoop.clock < deadline else {
                throw SinkError(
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
