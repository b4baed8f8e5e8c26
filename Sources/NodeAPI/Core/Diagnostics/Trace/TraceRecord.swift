import Base

/// One packet or event of a trace.
package struct TraceRecord: Equatable, Sendable {
    /// Whether the client sent a packet, the broker sent one, or the broker did something else.
    package enum Direction: UInt8, Sendable {
        case inbound, outbound, event
    }

    /// Milliseconds since 1970.
    package var milliseconds: UInt64 = 0
    package let direction: Direction
    /// The packet type, or the name of the event.
    package let type: String
    package var clientID = ""
    package var peer = ""
    /// Empty if the record concerns no message.
    package var topic = ""
    package let detail: String
    /// The start of the payload of a PUBLISH, if the trace has payloads.
    package var payload: [UInt8]?

    package init(_ direction: Direction, _ type: String, detail: String) {
        self.direction = direction
        self.type = type
        self.detail = detail
    }

    /// An estimate of the memory that the record uses.
    package var byteCount: Int {
        [clientID, peer, topic, detail].reduce(128 + (payload?.count ?? 0)) { $0 + $1.utf8.count }
    }

    func encode(into writer: inout ByteWriter) {
        writer.append(bigEndian: milliseconds)
        writer.append(direction.rawValue)
        for text in [type, clientID, peer, topic, detail] { writer.append(text: text) }
        writer.append(optional: payload) { $0.append(lengthPrefixed16: $1) }
    }

    init(_ bytes: RawSpan, _ reader: inout ByteReader) throws(ByteShortage) {
        milliseconds = try reader.readUInt64(bytes)
        direction = try reader.code(bytes)
        type = try reader.text(bytes)
        clientID = try reader.text(bytes)
        peer = try reader.text(bytes)
        topic = try reader.text(bytes)
        detail = try reader.text(bytes)
        payload = try reader.flag(bytes) ? try reader.bytes16(bytes) : nil
    }
}

/// What one worker has collected for a trace since the last read.
package struct TraceBatch: Equatable, Sendable {
    package var records: [TraceRecord] = []
    /// The number of records that were left out because of a limit.
    package var skipped = 0
    /// Whether the trace has reached its duration.
    package var isFinished = false

    package init() {}

    func encode(into writer: inout ByteWriter) {
        writer.append(list: records) { $1.encode(into: &$0) }
        writer.append(amount: skipped)
        writer.append(flag: isFinished)
    }

    init(_ bytes: RawSpan, _ reader: inout ByteReader) throws(ByteShortage) {
        records = try reader.list(bytes, of: TraceRecord.init)
        skipped = try reader.amount(bytes)
        isFinished = try reader.flag(bytes)
    }
}
