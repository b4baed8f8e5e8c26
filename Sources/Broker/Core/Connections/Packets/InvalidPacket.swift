import Base
import MQTT
import Policy

/// A packet that could not be decoded, and how it is reported.
struct InvalidPacket {
    let fault: DecodeFault
    /// The string field that caused the fault, if one did.
    private var text: (kind: FaultyText.Kind, value: String)?
    /// The size that the fixed header announces; 0 if it is not known.
    private var size = 0

    init(_ fault: DecodeFault) { self.fault = fault }

    /// For a fault in the fixed header at `offset`.
    init(_ fault: DecodeFault, _ bytes: RawSpan, offset: Int) {
        self.fault = fault
        switch FixedHeader.decode(bytes, offset: offset, maximumPacketSize: .max) {
        case .frame(let header): size = header.totalSize
        case .needMore(let needed): size = needed
        case .fault: break
        }
    }

    /// For a fault in the body of a complete packet.
    init(_ fault: DecodeFault, _ header: FixedHeader, _ bytes: RawSpan, _ version: ProtocolVersion)
    {
        self.fault = fault
        guard fault.concernsText, let found = FaultyText.find(in: header, bytes, version) else {
            return
        }
        text = (found.kind, String(decoding: bytes.array(found.range), as: UTF8.self))
    }

    /// Names the limit that caused the fault. Returns nil if the event needs no further
    /// explanation.
    func cause(sizeOption: @autoclosure () -> String) -> EventCause? {
        if fault == .userPropertiesTooMany {
            return EventCause("the packet has too many user properties", "MaxUserProperties")
        }
        guard fault == .packetTooLarge else { return nil }
        return EventCause("the packet is too large: \(size) bytes", sizeOption())
    }

    /// A CONNECT that is rejected for an invalid string field has a specific event for that field.
    func channelEvent(_ statement: String) -> ChannelEvent {
        switch text?.kind {
        case .clientID: .malformedClientIdentifier
        case .username: .malformedUsername
        case .willTopic: .malformedWillTopic
        case .topicName, .topicFilter, nil: .protocolError(statement: statement)
        }
    }

    func disconnectEvent(_ statement: String) -> DisconnectEvent {
        switch text?.kind {
        case .topicName where fault.scope == .protocolError:
            .invalidTopic(topic: text?.value ?? "")
        case .topicName: .malformedTopic(topic: text?.value ?? "")
        case .topicFilter: .malformedTopicFilter(filter: text?.value ?? "")
        case .clientID, .username, .willTopic, nil:
            fault.scope == .protocolError
                ? .protocolViolation(statement: statement) : .badPacket(cause: statement)
        }
    }
}
