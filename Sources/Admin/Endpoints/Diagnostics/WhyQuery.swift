import Broker
import MQTT
import Policy

/// The imagined message of a `why` request.
struct WhyQuery: Sendable {
    private static let payloadSizes = 0...268_435_455

    let receiver: AdminSessionName
    let publisher: AdminSessionName?
    let topic: [UInt8]
    let qos: QoS
    let payloadBytes: Int

    init(_ request: AdminRequest) throws(Problem) {
        try request.allowQuery("tenant", "client", "topic", "qos", "size", "publisher")
        let tenant = try request.tenant()
        guard let client = try Self.name("client", request),
            let topic = try Self.name("topic", request)
        else { throw .badRequest("queryInvalid", "'client' and 'topic' are required") }
        var search = AdminSearch()
        guard search.requireSubscription(topic: topic) else {
            throw Problem(
                .unprocessableContent, "topicInvalid",
                "'topic' must be the topic of a message, without wildcards")
        }
        self.topic = topic
        receiver = AdminSessionName(tenant: tenant, clientID: client)
        publisher = try Self.name("publisher", request).map {
            AdminSessionName(tenant: tenant, clientID: $0)
        }
        qos = QoS(rawValue: UInt8(try Self.number("qos", 0...2, request) ?? 1)) ?? .atLeastOnce
        payloadBytes = try Self.number("size", Self.payloadSizes, request) ?? 0
    }

    private static func name(_ name: String, _ request: AdminRequest) throws(Problem) -> [UInt8]? {
        guard let text = request.query(name) else { return nil }
        // A zero byte would name an internal record of the inbox store.
        guard (1...0xFFFF).contains(text.utf8.count), !text.utf8.contains(0) else {
            throw .badRequest(
                "queryInvalid", "'\(name)' must have 1 to 65,535 bytes, none of them 0")
        }
        return Array(text.utf8)
    }

    private static func number(
        _ name: String, _ range: ClosedRange<Int>, _ request: AdminRequest
    ) throws(Problem) -> Int? {
        guard let text = request.query(name) else { return nil }
        guard let number = Int(text), range.contains(number) else {
            throw .badRequest(
                "queryInvalid", "'\(name)' must be \(range.lowerBound) to \(range.upperBound)")
        }
        return number
    }
}
