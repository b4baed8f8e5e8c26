import APIModel
import Admin
import Base
import NodeAPI
import Policy

/// Endpoints that start, read and stop a trace. The workers hold all its state, so each request may
/// go to any node.
enum TraceEndpoint {
    static let routes = [
        Route("POST /api/v1/traces?tenant", .viewer, .tenant, start),
        Route("GET /api/v1/traces/{id}?tenant", .viewer, .tenant, read),
        Route("DELETE /api/v1/traces/{id}?tenant", .viewer, .tenant, stop),
    ]

    static func start(_ request: AdminRequest, _ input: Input<TraceRequestBody>)
        async throws(Problem) -> Output<TraceBody>
    {
        let name = try name(SecureRandom.uint64(), request)
        let wanted = try input.decode()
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
        let body = TraceBody(
            id: String(name.id, radix: 16), seconds: options.seconds, gaps: Inline(responses.gaps))
        return .json(body, status: .created)
    }

    static func read(_ request: AdminRequest) async throws(Problem) -> Output<TraceRecordsBody> {
        let responses = try await ask(DiagnosticRequest.readTrace, request)
        var (body, missing) = (TraceRecordsBody(), responses.unreachable)
        for (node, outcome) in responses.outcomes {
            guard case .records(let batch) = outcome else {
                missing.insert(node.rawValue)
                continue
            }
            let name = responses.name(of: node)
            body.records += batch.records.map { TraceRecordBody($0, node, name: name) }
            body.skipped += batch.skipped
            body.finished = body.finished && batch.isFinished
        }
        // The sort is stable, so the records of one worker keep their order.
        body.records.sort { $0.time < $1.time }
        body.gaps = Inline(NodeGaps(unreachable: missing, outdated: responses.outdated))
        return .json(body)
    }

    static func stop(_ request: AdminRequest) async throws(Problem) -> Output<Never> {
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
        return TraceName(
            id: id, tenant: try request.tenant(),
            mayReadPayloads: request.caller.role.includes(.operator),
            maySeeAllTenants: request.caller.tenant == nil)
    }

    private static func options(_ body: TraceRequestBody) throws(Problem) -> TraceOptions {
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
