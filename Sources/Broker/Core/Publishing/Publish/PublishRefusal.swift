import MQTT
import Policy

/// The reason why a PUBLISH is rejected. The cases correspond to the rows of
/// Docs/Reference/REFUSALS.md.
enum PublishRefusal {
    case topicInvalid
    /// The topic is reserved for the server.
    case topicReserved
    case notAuthorized
    case qosNotSupported
    case retainNotSupported
    case payloadFormatInvalid
    /// The query to the authorizer failed.
    case accessFailed
    /// Not a rejection: the packet is waiting for the authorizer.
    case awaitsAuthorization
    /// Not a rejection: the topic behind `$delayed/` must be checked instead.
    case isDelayed
    case delayInvalid

    var cause: EventCause {
        switch self {
        case .topicInvalid: .topicLimits("the topic")
        case .isDelayed, .delayInvalid: .delayInvalid
        case .topicReserved: DropReason.invalidTopic.cause
        case .notAuthorized: DropReason.noPubPermission.cause
        case .qosNotSupported: EventCause("the QoS is above the maximum", "MaximumQoS")
        case .retainNotSupported: EventCause("retained messages are disabled", "RetainEnabled")
        case .payloadFormatInvalid:
            EventCause("the payload is not UTF-8", "PayloadFormatValidationEnabled")
        case .accessFailed, .awaitsAuthorization:
            EventCause("the permission check failed", "ByPassPermCheckError")
        }
    }

    var reasonCode: ReasonCode {
        switch self {
        case .topicInvalid, .topicReserved, .isDelayed, .delayInvalid: .topicNameInvalid
        case .notAuthorized: .notAuthorized
        case .qosNotSupported: .qosNotSupported
        case .retainNotSupported: .retainNotSupported
        case .payloadFormatInvalid: .payloadFormatInvalid
        case .accessFailed, .awaitsAuthorization: .implementationSpecificError
        }
    }
}
