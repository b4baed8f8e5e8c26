import Admin
import Base
import MQTT
import NodeAPI
import Policy
import Queues

/// The imagined message of a `why` request.
struct WhyQuery: Sendable {
    static let parameters = "tenant&client&sink&topic&qos&size&publisher&user&address"
    private static let payloadSizes = 0...268_435_455

    /// For a sink, the name under which the drops of the topic's partition are recorded.
    let receiver: AdminSessionName
    let sink: Versioned<StoredConnector>?
    let publisher: AdminSessionName?
    /// Empty if the question is only whether the client can connect.
    let topic: [UInt8]
    let qos: QoS
    let payloadBytes: Int
    /// The login and the address of a client that is not connected, for its bans.
    let user: String?
    let address: IPAddress?

    var assumption: String {
        let size = payloadBytes == 1 ? "1 byte" : "\(payloadBytes) bytes"
        let payload = payloadBytes == 0 ? "an empty payload" : "a payload of \(size)"
        return "Assumed: QoS \(qos.rawValue) and \(payload)."
    }

    init(_ request: AdminRequest) throws(Problem) {
        user = try Self.name("user", request)?.text
        address = request.query("address").flatMap { IPAddress($0) }
        if address == nil, request.query("address") != nil {
            throw .badRequest("queryInvalid", "'address' must be an IP address")
        }
        let sink = try request.query("sink").map { name throws(Problem) in
            try SinkEndpoint(role: .sink).find(name, request)
        }
        let ofSink = try sink.flatMap { stored throws(Problem) in
            try SinkEndpoint.queueTenant(of: stored.record, request) ?? stored.record.tenant
        }
        let tenant = if let ofSink { ofSink } else { try request.tenant() }
        let named = try Self.name("client", request)
        guard (named == nil) != (sink == nil) else {
            throw .badRequest("queryInvalid", "either 'client' or 'sink' is required")
        }
        let topic = try Self.name("topic", request) ?? []
        if topic.isEmpty, sink != nil || request.query("publisher") != nil {
            throw .badRequest("queryInvalid", "'sink' and 'publisher' need a 'topic'")
        }
        let queue = sink.map(\.record).map {
            $0.tenant == nil ? $0.tenantQueueID : $0.queues[$0.partition(of: topic)].clientID
        }
        let client = named ?? Array(QueueRole.recordedName(of: queue ?? []).utf8)
        self.sink = sink
        var search = AdminSearch()
        guard topic.isEmpty || search.requireSubscription(topic: topic) else {
            throw Problem(
                .unprocessableContent, "topicInvalid",
                "'topic' must be the topic of a message, without wildcards")
        }
        self.topic = topic
        receiver = AdminSessionName(tenant: tenant, clientID: client)
        publisher = try Self.name("publisher", request).map {
            AdminSessionName(tenant: tenant, clientID: $0)
        }
        qos = QoS(rawValue: UInt8(try request.number("qos", 0...2) ?? 1)) ?? .atLeastOnce
        payloadBytes = try request.number("size", Self.payloadSizes) ?? 0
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
}
