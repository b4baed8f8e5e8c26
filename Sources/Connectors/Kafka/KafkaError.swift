import CKafka
import Sinks

/// An error code of Kafka or librdkafka, and what has to change before a retry can succeed.
///
/// | Kind | Errors |
/// |---|---|
/// | the message | Kafka refuses a record or its batch, and would refuse it again. |
/// | the setup | A right, a topic, a login or a feature is missing, or the group has members. |
/// | nothing | All others: elections, outages, too few replicas, and unknown codes. |
struct KafkaError: Error, Equatable {
    private static let ofMessage = [
        RD_KAFKA_RESP_ERR_MSG_SIZE_TOO_LARGE, RD_KAFKA_RESP_ERR_RECORD_LIST_TOO_LARGE,
        RD_KAFKA_RESP_ERR_INVALID_RECORD, RD_KAFKA_RESP_ERR_INVALID_TIMESTAMP,
        RD_KAFKA_RESP_ERR_INVALID_MSG,
    ]
    private static let ofMissingTopic = [
        RD_KAFKA_RESP_ERR_UNKNOWN_TOPIC_OR_PART, RD_KAFKA_RESP_ERR__UNKNOWN_TOPIC,
    ]
    private static let ofForbiddenTopic = [
        RD_KAFKA_RESP_ERR_TOPIC_EXCEPTION, RD_KAFKA_RESP_ERR_TOPIC_AUTHORIZATION_FAILED,
    ]
    private static let ofGroupInUse = [
        RD_KAFKA_RESP_ERR_UNKNOWN_MEMBER_ID, RD_KAFKA_RESP_ERR_ILLEGAL_GENERATION,
        RD_KAFKA_RESP_ERR_REBALANCE_IN_PROGRESS, RD_KAFKA_RESP_ERR_FENCED_INSTANCE_ID,
    ]
    private static let ofOtherSetup = [
        RD_KAFKA_RESP_ERR__AUTHENTICATION, RD_KAFKA_RESP_ERR__SSL,
        RD_KAFKA_RESP_ERR_SASL_AUTHENTICATION_FAILED, RD_KAFKA_RESP_ERR_UNSUPPORTED_SASL_MECHANISM,
        RD_KAFKA_RESP_ERR_GROUP_AUTHORIZATION_FAILED, RD_KAFKA_RESP_ERR_INVALID_GROUP_ID,
        RD_KAFKA_RESP_ERR_GROUP_ID_NOT_FOUND, RD_KAFKA_RESP_ERR_INVALID_COMMIT_OFFSET_SIZE,
        RD_KAFKA_RESP_ERR_CLUSTER_AUTHORIZATION_FAILED, RD_KAFKA_RESP_ERR_POLICY_VIOLATION,
        RD_KAFKA_RESP_ERR_INVALID_REQUIRED_ACKS, RD_KAFKA_RESP_ERR__UNSUPPORTED_FEATURE,
        RD_KAFKA_RESP_ERR_UNSUPPORTED_VERSION, RD_KAFKA_RESP_ERR_UNSUPPORTED_FOR_MESSAGE_FORMAT,
        RD_KAFKA_RESP_ERR_UNSUPPORTED_COMPRESSION_TYPE, RD_KAFKA_RESP_ERR__NOT_IMPLEMENTED,
    ]
    private static let ofSetup = ofMissingTopic + ofForbiddenTopic + ofGroupInUse + ofOtherSetup

    private let number: Int32

    init(_ code: rd_kafka_resp_err_t) { number = code.rawValue }

    var code: rd_kafka_resp_err_t { rd_kafka_resp_err_t(number) }

    var kind: ConnectorFailure.Kind {
        if Self.ofMessage.contains(code) { return .message }
        return Self.ofSetup.contains(code) ? .configuration : .temporary
    }

    var isMissingTopic: Bool { Self.ofMissingTopic.contains(code) }
    /// Whether other topics may still work.
    var concernsOneTopic: Bool { isMissingTopic || Self.ofForbiddenTopic.contains(code) }
    var isGroupInUse: Bool { Self.ofGroupInUse.contains(code) }
    /// Whether librdkafka has made it up, and not a broker.
    var isLocal: Bool { number < -1 }
}
