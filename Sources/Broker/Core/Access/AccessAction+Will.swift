import MQTT
import Policy

extension AccessAction {
    /// The publish of a will.
    init(_ will: WillMessage) {
        let topic = String(decoding: will.topic, as: UTF8.self)
        self = .publish(topic: topic, qos: will.qos.rawValue, retain: will.retain)
    }
}
