import Base
import NodeAPI
import Policy

/// Endpoints that start, read and stop a trace. The workers hold all its state, so each request may
/// go to any node.
enum TraceEndpoint {
    static let routes = [
        Route("POST", "/api/v1/traces", role: .viewer, scope: .tenant, start),
        Route("GET", "/api/v1/traces/{id}", role: .viewer, scope: .tenant, read),
        Route("DELETE", "/api/v1/traces/{id}", role: .viewer, scope: .tenant, stop),
    ]

    private struct StartBody: Decodable {
        let client, topic, address: String?
        let seconds, rate: Int?
        let payloads, messages: Bool?
    }

    private struct StartedBody: Encodable {
        let id: String
        let seconds: UInt16
        let unreachableNodes, outdatedNodes: [UInt64]
    }

    private struct RecordsBody: Encodable {
        var records: [RecordBody] = []
        var skipped = 0
        var finished = true
        var unreachableNodes: [UInt64] = []
        var outdatedNodes: [UInt64] = []
    }

    private struct RecordBody: Encodable {
        let time, node: UInt64
        let direction, type, clientID, peer, detail: String
        let nodeName, topic, payload, payloadBase64: String?
        let qos, payloadBytes, count: Int?
        let retain, truncated: Bool?

        init(_ record: TraceRecord, _ node: NodeID, name: String?) {
            nodeName = name
            time = record.milliseconds
            self.node = node.rawValue
            direction =
                switch record.direction {
                case .inbound: "in"
                case .outbound: "out"
                case .event: "event"
                }
            type = record.type
            clientID = CredentialMask.apply(to: record.clientID)
            peer = record.peer
            detail = CredentialMask.apply(to: record.detail)
            topic = record.topic.isEmpty ? nil : CredentialMask.apply(to: record.topic)
            // Every release writes these fields into the detail of a PUBLISH.
            let words = record.type == "PUBLISH" ? record.detail.split(separator: " ") : []
            let numbers = ["qos=", "bytes=", "count="].map { name in
                words.first { $0.hasPrefix(name) }.flatMap { Int($0.dropFirst(name.count)) }
            }
            (qos, payloadBytes, count) = (numbers[0], numbers[1], numbers[2])
            retain = numbers[0] == nil ? nil : words.contains("retain")
            let preview = record.payload.map { PayloadPreview($0, of: numbers[1] ?? 0) }
            (payload, payloadBase64) = (preview?.text, preview?.base64)
            truncated = preview?.truncated
        }
    }

    static func start(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        let name = try name(SecureRandom.uint64(), request)
        let wanted = try request.decode(StartBody.self)
        let options = try options(wanted)
        if options.hasPayloads { try request.caller.require(role: .operator) }
        let responses = try await request.client.askEveryWorker(
            wanted.messages == true ? .startWatch(name, options) : .startTrace(name, options))
        if responses.contains(.tooManyTraces) {
            _ = try? await request.client.askEveryWorker(.stopTrace(name))
            throw .quota(
                "at most \(DiagnosticLimits.tracesPerTenant) traces of a tenant and "
                    + "\(DiagnosticLimits.tracesMax) in all can run; stop one or wait until it ends"
            )
        }
        let body = StartedBody(
            id: String(name.id, radix: 16), seconds: options.seconds,
            unreachableNodes: responses.unreachable.sorted(),
            outdatedNodes: responses.outdated.sorted())
        return .json(body, status: .created)
    }

    static func read(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        let responses = try await ask(DiagnosticRequest.readTrace, request)
        var (body, missing) = (RecordsBody(), responses.unreachable)
        for (node, outcome) in responses.outcomes {
            guard case .records(let batch) = outcome else {
                missing.insert(node.rawValue)
                continue
            }
            let name = responses.name(of: node)
            body.records += batch.records.map { RecordBody($0, node, name: name) }
            body.skipped += batch.skipped
            body.finished = body.finished && batch.isFinished
        }
        // The sort is stable, so the records of one worker keep their order.
        body.records.sort { $0.time < $1.time }
        if missing != responses.unreachable {
            // Older releases do not run watches.
            let older = try? await request.client.nodes(olderThan: .isolation).map(\.rawValue)
            body.outdatedNodes = missing.subtracting(responses.unreachable).intersection(
                older ?? []
            ).sorted()
        }
        body.unreachableNodes = missing.subtracting(body.outdatedNodes).sorted()
        return .json(body)
    }

    static func stop(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        _ = try await ask(DiagnosticRequest.stopTrace, request)
        return .nothing
    }

    /// Sends a request about the trace that the path names. Throws if no worker has that trace.
    private static func ask(
        _ make: (TraceName) -> DiagnosticRequest, _ request: AdminRequest
    ) async throws(Problem) -> ClusterResponses {
        let id = UInt64(request.parameters[0], radix: 16)
        let name = try name(id ?? 0, request)
        var absent = Problem.notFound("trace '\(request.parameters[0])' of tenant '\(name.tenant)'")
        absent.detail += "; a trace is removed 15 seconds after its last read or its end"
        guard id != nil else { throw absent }
        let responses = try await request.client.askEveryWorker(make(name))
        if responses.contains(.payloadsForbidden) { try request.caller.require(role: .operator) }
        guard responses.outcomes.contains(where: { $0.outcome != .noTrace }) else { throw absent }
        return responses
    }

    private static func name(_ id: UInt64, _ request: AdminRequest) throws(Problem) -> TraceName {
        try request.allowQuery("tenant")
        return TraceName(
            id: id, tenant: try request.tenant(),
            mayReadPayloads: request.caller.role.includes(.operator),
            maySeeAllTenants: request.caller.tenant == nil)
    }

    private static func options(_ body: StartBody) throws(Problem) -> TraceOptions {
        guard body.client ?? body.topic ?? body.address != nil else {
            throw Problem(
                .unprocessableContent, "selectorMissing",
                "a trace needs at least one of 'client', 'topic' and 'address'")
        }
        var options = TraceOptions()
        if let client = body.client {
            guard (1...0xFFFF).contains(client.utf8.count) else {
                throw .member("client", "a client ID of 1 to 65,535 bytes")
            }
            options.clientID = Array(client.utf8)
        }
        if let topic = body.topic,
            topic.utf8.count > 0xFFFF || !options.select(filter: Array(topic.utf8))
        {
            throw Problem(
                .unprocessableContent, "filterInvalid",
                "'topic' must be a topic filter, such as plant/+/temperature")
        }
        if let address = body.address {
            if body.messages == true { throw .member("address", "absent if 'messages' is true") }
            guard let network = IPNetwork(address) else {
                throw .member("address", "an IP address or a network such as 10.1.0.0/16")
            }
            options.network = network
        }
        if let seconds = try body.seconds.checked("seconds", DiagnosticLimits.traceSeconds) {
            options.seconds = UInt16(seconds)
        }
        if let rate = try body.rate.checked("rate", DiagnosticLimits.traceRates) {
            options.rate = UInt16(rate)
        }
        options.hasPayloads = body.payloads ?? false
        return options
    }
}
