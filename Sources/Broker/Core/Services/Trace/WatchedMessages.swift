import Base
import MQTT
import NodeAPI

/// The unread messages of a watch, which is a trace of the messages that a worker routes.
///
/// The first messages after a read are kept one by one. Each later one replaces the last of its
/// topic and is counted, so a busy topic neither hides a quiet one nor falsifies its own rate.
/// Owned by a `Trace`. Bounded by `DiagnosticLimits.watchBufferBytes`.
struct WatchedMessages {
    private struct Item {
        let topic: String
        var publisher: [UInt8] = []
        var payload: [UInt8] = []
        var payloadBytes = 0
        var qos = QoS.atMostOnce
        var retain = false
        var milliseconds: UInt64 = 0
        var count = 0

        /// Returns by how many bytes the item has grown. It keeps the memory of longer values.
        mutating func replace(with message: borrowing Message, room: Int, at time: UInt64) -> Int {
            let before = publisher.capacity + payload.capacity
            let most = min(max(room, payload.capacity), DiagnosticLimits.watchPayloadBytes)
            publisher.removeAll(keepingCapacity: true)
            publisher += message.publisher.prefix(DiagnosticLimits.nameBytes + 1)
            payload.removeAll(keepingCapacity: true)
            payload += UnsafeRawBufferPointer(rebasing: message.payload.prefix(most))
            (payloadBytes, qos, retain) = (message.payload.count, message.qos, message.retain)
            milliseconds = time
            count += 1
            return publisher.capacity + payload.capacity - before
        }
    }

    private var items: [Item] = []
    /// The position of each topic's last item, by the hash of the topic.
    private var positions: [UInt64: Int] = [:]
    private var byteCount = 0

    /// Returns false if there is no room for the message's topic.
    mutating func add(_ message: borrowing Message, hasPayloads: Bool, at time: UInt64) -> Bool {
        let room = DiagnosticLimits.watchBufferBytes - byteCount
        let isCrowded = items.count >= DiagnosticLimits.watchSingleMessages || room < 3 * byteCount
        let hash = BucketHash.hash(message.topicName)
        let position = (isCrowded ? positions[hash] : nil) ?? items.count
        if position == items.count {
            guard room > 0 else { return false }
            let topic = String(shortening: message.topicName, to: DiagnosticLimits.watchTopicBytes)
            items.append(Item(topic: topic))
            positions[hash] = position
            byteCount += 160 + topic.utf8.count
        }
        let growth = items[position].replace(with: message, room: hasPayloads ? room : 0, at: time)
        byteCount += growth
        return true
    }

    /// The details have the form of a traced PUBLISH.
    mutating func take(hasPayloads: Bool) -> [TraceRecord] {
        exchange(&self, with: WatchedMessages()).items.map { item in
            let detail = "qos=\(item.qos.rawValue) bytes=\(item.payloadBytes) count=\(item.count)"
            var record = TraceRecord(
                .inbound, "PUBLISH", detail: item.retain ? detail + " retain" : detail)
            (record.milliseconds, record.topic) = (item.milliseconds, item.topic)
            record.clientID = String(shortening: item.publisher)
            record.payload = hasPayloads ? item.payload : nil
            return record
        }
    }
}
