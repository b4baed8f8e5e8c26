import Base
import CKafka
import Glibc
import Sinks

/// Turns the records that a source has fetched into messages.
extension KafkaLibrary {
    private static let headersMax = 128

    func message(_ pointer: UnsafePointer<rd_kafka_message_t>) -> SinkMessage {
        let record = pointer.pointee
        var message = SinkMessage(
            topic: Self.bytes(call.topic_name(record.rkt)),
            payload: Self.bytes(record.payload, record.len))
        message.key = record.key.map { Self.bytes($0, record.key_len) }
        message.id.partition = Int(record.partition)
        message.id.sequence = UInt64(clamping: record.offset)
        message.time = WallTime(
            milliseconds: UInt64(clamping: call.message_timestamp(pointer, nil)))
        var headers: OpaquePointer?
        guard call.message_headers(pointer, &headers) == RD_KAFKA_RESP_ERR_NO_ERROR else {
            return message
        }
        var (name, value, size): (UnsafePointer<CChar>?, UnsafeRawPointer?, Int) = (nil, nil, 0)
        for index in 0... {
            guard
                call.header_get_all(headers, index, &name, &value, &size)
                    == RD_KAFKA_RESP_ERR_NO_ERROR
            else { break }
            let pair = [Self.bytes(name), Self.bytes(value, size)]
            // A user property must be text. Loop prevention depends on `apus-via`, which is last.
            guard pair.allSatisfy({ $0.count <= UInt16.max && $0.withUnsafeBytes(\.isText) }),
                index < Self.headersMax || pair[0].elementsEqual("apus-via".utf8)
            else { continue }
            message.appendUserProperty(name: pair[0], value: pair[1])
        }
        return message
    }

    private static func bytes(_ start: UnsafeRawPointer?, _ count: Int) -> [UInt8] {
        start == nil ? [] : Array(UnsafeRawBufferPointer(start: start, count: count))
    }

    private static func bytes(_ text: UnsafePointer<CChar>?) -> [UInt8] {
        bytes(text, text.map { strlen($0) } ?? 0)
    }
}
