import Base
import MQTT
import Policy

/// The reason why a tenant's settings reject a CONNECT.
struct ConnectRefusal {
    var code: ReasonCode
    var event: Event
    var cause: EventCause
    /// Whether MQTT 3.x has no return code for this rejection.
    var hasNoMQTT3Code = false

    /// Returns nil if the settings allow the CONNECT, which has `size` bytes.
    static func check(
        _ packet: ConnectPacket, size: Int, _ settings: inout TenantSettings
    ) -> ConnectRefusal? {
        if !settings.allows(packet.version) {
            let option = "MQTT\(packet.version.rawValue)Enabled"
            return ConnectRefusal(
                code: .unsupportedProtocolVersion, event: .channel(.unacceptedProtocolVer),
                cause: EventCause("this version of MQTT is turned off", option))
        }
        if size > settings.packetBytesMax {
            return ConnectRefusal(
                code: .packetTooLarge,
                event: .channel(.protocolError(statement: "CONNECT too large")),
                cause: EventCause("the packet is too large", "MaxUserPayloadBytes"),
                hasNoMQTT3Code: true)
        }
        if packet.clientID.count > settings.clientIDBytesMax {
            return ConnectRefusal(
                code: .clientIdentifierNotValid, event: .channel(.identifierRejected),
                cause: EventCause("the client identifier is too long", "MaxClientIdBytes"))
        }
        // Control characters would end up in logs, terminals and labels.
        if packet.clientID.contains(where: { $0 < 0x20 || $0 == 0x7F }) {
            return ConnectRefusal(
                code: .clientIdentifierNotValid, event: .channel(.identifierRejected),
                cause: EventCause("the client identifier has control characters"))
        }
        guard let will = packet.will else { return nil }
        return check(will, settings)
    }

    private static func check(_ will: WillMessage, _ settings: TenantSettings) -> ConnectRefusal? {
        func refuse(_ code: ReasonCode, _ reason: String, _ option: String) -> ConnectRefusal {
            ConnectRefusal(
                code: code, event: .channel(.protocolError(statement: reason)),
                cause: EventCause(reason, option),
                hasNoMQTT3Code: true)
        }
        if Int(will.qos.rawValue) > settings.maximumQoS {
            return refuse(
                .qosNotSupported, "the will's QoS is above the maximum [MQTT-3.2.2-12]",
                "MaximumQoS")
        }
        if will.retain, !settings.retainEnabled {
            return refuse(
                .retainNotSupported, "retained wills are turned off [MQTT-3.2.2-13]",
                "RetainEnabled")
        }
        if will.payload.count > settings.willBytesMax {
            return refuse(.quotaExceeded, "the will is too large", "MaxLastWillBytes")
        }
        let isNameFine = will.topic.withRawSpan { bytes -> Bool in
            let limits = settings.topicLimits
            let whole = ByteRange(offset: 0, count: bytes.byteCount)
            return (try? TopicName.check(bytes, whole, limits)) != nil
        }
        if !isNameFine {
            return ConnectRefusal(
                code: .topicNameInvalid, event: .channel(.malformedWillTopic),
                cause: .topicLimits("the will's topic"), hasNoMQTT3Code: true)
        }
        if will.payloadFormat == 1, settings.payloadFormatValidationEnabled,
            !isText(will.payload)
        {
            return refuse(
                .payloadFormatInvalid, "the will's payload is not UTF-8",
                "PayloadFormatValidationEnabled")
        }
        return nil
    }

    private static func isText(_ payload: [UInt8]) -> Bool {
        payload.withRawSpan { TextScan.check($0, ByteRange(whole: $0), .payload) == .valid }
    }
}

extension TenantSettings {
    func allows(_ version: ProtocolVersion) -> Bool {
        switch version {
        case .v31: mqtt31Enabled
        case .v311: mqtt311Enabled
        case .v5: mqtt5Enabled
        }
    }
}
