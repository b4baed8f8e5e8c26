import Base

/// The fan-out status of a QoS 2 publish in an outbox.
///
/// ```
///  MessageKind.outboxOutcome:      connection token u64 | sequence u64 | state u8
///  InboxQuestion.outboxOutcome:    version u8 | status u8 | sequence u64 | state u8
/// ```
package struct OutboxOutcome: Equatable, Sendable {
    /// The raw values are part of the wire format.
    package enum State: UInt8, Sendable {
        case pending = 0
        case accepted = 1
        /// A full queue refused the message, and the refusal can be reported to the publisher.
        case refused = 2
    }

    /// A query for this packet ID is about the wills in the outbox, and `willsPublished` reports
    /// that none is left.
    package static let willPacketID: UInt16 = 0
    package static let willsPublished = OutboxOutcome(sequence: 0, state: .accepted)

    /// The sequence number of the outbox entry.
    package var sequence: UInt64
    package var state: State

    package static func decode(response bytes: [UInt8]) -> OutboxOutcome? {
        InboxResult.decode(bytes) { OutboxOutcome(&$0) }
    }

    package static func decode(
        message bytes: UnsafeRawBufferPointer
    ) -> (connectionToken: UInt64, outcome: OutboxOutcome)? {
        var fields = FieldReader(bytes)
        let message = (fields.u64(), OutboxOutcome(&fields))
        return fields.isComplete ? message : nil
    }

    func encode(into writer: inout ByteWriter) {
        writer.append(bigEndian: sequence)
        writer.append(state.rawValue)
    }
}

extension OutboxOutcome {
    init(_ fields: inout FieldReader) {
        sequence = fields.u64()
        let known = State(rawValue: fields.u8())
        if known == nil { fields.fail() }
        state = known ?? .pending
    }
}
