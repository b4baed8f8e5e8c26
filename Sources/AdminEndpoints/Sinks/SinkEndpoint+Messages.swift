import APIModel
import Admin
import Base
import MQTT
import NodeAPI
import Policy
import Queues
import SinkRuntime
import Sinks

/// Skipping a message, and trying a definition on a sample message.
extension SinkEndpoint {

    func skip(_ request: AdminRequest) async throws(Problem) -> Output<Never> {
        let stored = try find(request.parameters[0], request)
        let last = stored.record.partitions - 1
        let partition = try request.number("partition", 0...last)
        let tenant = try Self.queueTenant(of: stored.record, request)
        let own = tenant.map(stored.record.partition(ofTenant:))
        if let own, let partition, own != partition {
            throw .badRequest("queryInvalid", "'partition' is \(own) for this tenant; omit it")
        }
        guard let number = own ?? partition ?? (last == 0 ? 0 : nil) else {
            throw .badRequest("queryInvalid", "'partition' is required, and must be 0 to \(last)")
        }
        try await run(request) { try $0.skip(stored, partition: number, tenant: tenant) }
        return .nothing
    }

    func test(_ request: AdminRequest, _ input: Input<SinkSampleBody>) async throws(Problem)
        -> Output<SinkPreviewBody>
    {
        let sample = try input.decode()
        var message = SinkMessage(
            topic: Array(sample.topic.utf8), payload: Array((sample.payload ?? "").utf8))
        var search = AdminSearch()
        guard search.requireSubscription(topic: message.topic) else {
            throw .member("topic", "the topic of a message, without wildcards")
        }
        guard let qos = QoS(rawValue: sample.qos ?? 1) else { throw .member("qos", "0, 1 or 2") }
        (message.qos, message.retain, message.time) = (qos, sample.retain == true, request.wallTime)
        message.tenant = try request.tenantOrCluster()
        message.clientID = Array((sample.clientID ?? "sample").utf8)
        for pair in sample.userProperties ?? [] {
            let (name, value) = (Array((pair.name ?? "").utf8), Array((pair.value ?? "").utf8))
            guard max(name.count, value.count) <= 0xFFFF else {
                throw .member("userProperties", "names and values of at most 65,535 bytes")
            }
            message.appendUserProperty(name: name, value: value)
        }
        return .bytes(try previewed(sample.definition, request).sink?.preview(message) ?? [])
    }

    /// The given definition as it would run, or else the stored one.
    private func previewed(_ text: String?, _ request: AdminRequest) throws(Problem)
        -> ConnectorDefinition
    {
        let store = request.configurationStore
        guard let text else {
            let record = try find(request.parameters[0], request).record
            return try parse(record.definition, request)
                .following(release6: record.followsRelease6(in: store.snapshot))
        }
        return try parse(Array(text.utf8), request)
    }
}
