import CKafka
import Sinks

/// The functions of librdkafka.
///
/// The table never changes after it is loaded, so any thread may use it.
final class KafkaLibrary: @unchecked Sendable {
    /// 2.6.1, the first version whose SCRAM messages Kafka 4.0 accepts.
    private static let scramVersionMin: Int32 = 0x0206_0100
    private static let backoffVersionMin: Int32 = 0x0203_0000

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

    func failure(_ error: KafkaError, _ subject: String) -> ConnectorFailure {
        ConnectorFailure(error.kind, "\(subject): \(String(nullable: call.err2str(error.code)))")
    }

    /// Keeps the pauses between retries equal. Earlier versions do that, and lack the option.
    var constantBackoff: KafkaHandle.Options {
        call.version() < Self.backoffVersionMin ? [] : [("retry.backoff.max.ms", "100")]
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
