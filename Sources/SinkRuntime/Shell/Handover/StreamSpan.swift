import Base
import Inbox
import MQTT
import NodeAPI
import Policy
import Queues
import Sinks

/// Reads a sink's messages between two offsets of one partition of a stream.
struct StreamSpan {
    let partition: Int
    private(set) var offset: UInt64
    let end: UInt64

    var isRead: Bool { offset >= end }

    /// Reads one page. The sequence number of each message is its offset. `gapEnd` is set if
    /// messages before that offset no longer exist.
    mutating func read(_ stream: StoredStream, _ filters: [[UInt8]], _ run: PartitionRun)
        throws(QueueError) -> (messages: [SinkMessage], gapEnd: UInt64?)
    {
        var read = StreamRead(
            stream.layout.partition(partition, of: stream.tenant.bytes), offset: offset)
        read.filter = filters.count == 1 ? filters[0] : []
        read.now = run.channel.messageTime
        let key = stream.layout.onlyKey(of: read.filter)
        guard key == nil || key?.partition == partition else {
            offset = end
            return ([], nil)
        }
        read.tag = key?.tag
        let page = try StreamPartitions(stream, run.channel).readWithExpired(read)
        let origin = run.record.origin
        var messages: [SinkMessage] = []
        for item in page.items where item.offset < end && page.has(item.record, filters) {
            guard var message = Self.message(page.bytes[item.record], unlessFrom: origin) else {
                continue
            }
            message.id.sequence = item.offset
            messages.append(message)
        }
        offset = page.isLast ? end : min(page.next, end)
        return (messages, page.hasGap ? min(page.items.first?.offset ?? page.next, end) : nil)
    }

    private static func message(_ bytes: ArraySlice<UInt8>, unlessFrom origin: [UInt8])
        -> SinkMessage?
    {
        bytes.withUnsafeBytes { record -> SinkMessage? in
            guard let view = try? MessageRecordView.decode(RawSpan(_unsafeBytes: record)),
                !record[view.clientID.range].elementsEqual(origin)
            else { return nil }
            return SinkMessage(record: RawSpan(_unsafeBytes: record))
        }
    }
}
