import JSONCoding
import Policy
import Queues

/// A stream with its size. Some routes add its readers, warnings or the result of a purge.
package struct StreamBody: ResponseBody {
    /// The messages of one partition.
    package struct Partition: ResponseBody {
        package let partition: Int
        package let firstOffset, nextOffset, messages, bytes: UInt64
        package let oldestAt: UInt64?
    }

    package let name, tenant, state: String
    package let revision, messages, bytes: UInt64
    package let oldestAt: UInt64?
    package let definition: StreamDefinitionBody
    package let partitions: [Partition]
    package var readers: [StreamReaderBody]?
    package var readerCount: Int?
    package var readersComplete: Bool?
    package var warnings: [String]?
    package var purged: UInt64?
    package var cursor: String?

    package init(_ status: StreamStatus) {
        name = status.record.name
        tenant = status.record.tenant.text
        state = status.state.rawValue
        revision = status.revision
        messages = status.messages
        bytes = status.bytes
        oldestAt = status.oldestAt
        definition = StreamDefinitionBody(status.record)
        partitions = status.partitions.map {
            Partition(
                partition: $0.number, firstOffset: $0.first, nextOffset: $0.end,
                messages: $0.messages, bytes: $0.bytes, oldestAt: $0.oldestAt)
        }
    }
}

/// What an operator defines about a stream. `StoredStream` parses it.
package struct StreamDefinitionBody: ResponseBody {
    /// How much of the history is kept.
    package struct Keep: ResponseBody {
        package let age, bytes: String?
    }

    package let topics: [String]
    /// Only a request may have it.
    package var name: String?
    package let key: String?
    package let partitions: Int?
    package let keep: Keep?

    package init(_ record: StoredStream) {
        topics = record.topics
        key = record.keyText
        partitions = record.partitions
        keep = Keep(age: Units.text(duration: record.age), bytes: Units.text(bytes: record.bytes))
    }
}

/// A client or a sink that reads a stream.
package struct StreamReaderBody: ResponseBody {
    package let kind, name, filter: String
    package let connected, gap: Bool
    package let backlog, lag, oldestAt: UInt64?

    package init(_ reader: StreamReaderStatus) {
        kind = reader.kind.rawValue
        name = reader.name
        filter = reader.filter
        connected = reader.isConnected
        gap = reader.hasGap
        backlog = reader.backlog
        lag = reader.lag
        oldestAt = reader.oldestAt?.milliseconds
    }
}

/// The messages of a stream to delete.
package struct StreamPurgeBody: Decodable {
    package let before: JSONValue?
    package let filter, cursor: String?
}
