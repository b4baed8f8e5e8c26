import Base

/// One packet or event of a trace.
package struct TraceRecord: Equatable, Sendable, WireRecord {
    /// Whether the client sent a packet, the broker sent one, or the broker did something else.
    package enum Direction: UInt8, Sendable, WireValue {
        case inbound, outbound, event
    }

    /// Milliseconds since 1970.
    package var milliseconds: UInt64 = 0
    package private(set) var direction: Direction
    /// The packet type, or the name of the event.
    package private(set) var type: String
    package var clientID = ""
    package var peer = ""
    /// Empty if the record concerns no message.
    package var topic = ""
    package private(set) var detail: String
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

    package static var blank: Self { Self(.event, "", detail: "") }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&milliseconds)
        wire.field(&direction)
        wire.field(&type)
        wire.field(&clientID)
        wire.field(&peer)
        wire.field(&topic)
        wire.field(&detail)
        wire.bytes16(&payload)
    }
}

/// What one worker has collected for a trace since the last read.
package struct TraceBatch: Equatable, Sendable, WireRecord {
    package var records: [TraceRecord] = []
    /// The number of records that were left out because of a limit.
    package var skipped = 0
    /// Whether the trace has reached its duration.
    package var isFinished = false

    package init() {}

    package static var blank: Self { Self() }

    package mutating func code(_ wire: inout Wire) {
        wire.field(&records)
        wire.field(&skipped)
        wire.field(&isFinished)
    }
}
