import CKafka
import Sinks

/// The functions of librdkafka, and what its errors mean for a connector.
///
/// The table never changes after it is loaded, so any thread may use it.
final class KafkaLibrary: @unchecked Sendable {
    private static let messageErrors = [
        RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE, RD_KAFKA_RESP_ERR_RECORD_LIST_TOO_LARGE,
        RD_KAFKA_RESP_ERR_INVALID_RECORD, RD_KAFKA_RESP_ERR_INVALID_TIMESTAMP,
        RD_KAFKA_RESP_ERR_INVALID_MSG,
    ]
    private static let configurationErrors = [
        RD_KAFKA_RESP_ERR__AUTHENTICATION, RD_KAFKA_RESP_ERR__SSL, RD_KAFKA_RESP_ERR__UNKNOWN_TOPIC,
        RD_KAFKA_RESP_ERR__UNSUPPORTED_FEATURE, RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART,
        RD_KAFKA_RESP_ERR_TOPIC_EXCEPTION, RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED,
        RD_KAFKA_RESP_ERR_GROUP_AUTHORIZATION_FAILED, RD_KAFKA_RESP_ERR_UNKNOWN_MEMBER_ID,
        RD_KAFKA_RESP_ERR_CLUSTER_AUTHORIZATION_FAILED,
        RD_KAFKA_RESP_ERR_SASL_AUTHENTICATION_FAILED,
    ]
    /// 2.6.1, the first version whose SCRAM messages Kafka 4.0 accepts.
    private static let scramVersionMin: Int32 = 0x0206_0100

    let call: apus_kafka

    init(path: String) throws(ConnectorFailure) {
        var table = apus_kafka()
        if let error = apus_kafka_load(path.isEmpty ? "librdkafka.so.1" : path, &table) {
            throw ConnectorFailure(
                .configuration,
                "cannot load librdkafka (\(String(cString: error))); install the package "
                    + "librdkafka1, or set sinks.kafkaLibrary")
        }
        call = table
    }

    func failure(_ code: rd_kafka_resp_err_t, _ subject: String) -> ConnectorFailure {
        let isConfiguration = Self.configurationErrors.contains(code)
        return ConnectorFailure(
            Self.messageErrors.contains(code)
                ? .message : isConfiguration ? .configuration : .temporary,
            "\(subject): \(String(nullable: call.err2str(code)))")
    }

    /// What to do about a failed login.
    func loginRemedy(mechanism: String) -> String {
        guard mechanism != "PLAIN", call.version() < Self.scramVersionMin else {
            return "check kafka.sasl"
        }
        return "check kafka.sasl. SCRAM with Kafka 4.0 also needs librdkafka 2.6.1, and this is "
            + "\(String(nullable: call.version_str())); set sinks.kafkaLibrary to a newer one"
    }
}

extension String {
    /// Empty for a null pointer.
    init(nullable text: UnsafePointer<CChar>?) { self = text.map { String(cString: $0) } ?? "" }
}
