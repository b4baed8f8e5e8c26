import Base
import NodeAPI
import NodeServices

/// Sends admin requests to a node's `AdminGateway` from async code, with a timeout.
package struct AdminClient: Sendable {
    package let adminGateway: AdminGateway
    /// The deadline of the HTTP request.
    package let deadline: Instant
    /// How long a worker may take to report its status.
    package let healthTime: Duration

    /// Sends a request and returns the response, which is `unknown` on a timeout.
    package func ask(
        _ request: NodeRequest, _ target: AdminGateway.Target, within limit: Duration? = nil
    ) async -> AdminResponse {
        await wait(within: limit, or: .refused(.unknown)) {
            adminGateway.ask(request, target, series: adminGateway.makeSeries(of: [request]), $0)
        }
    }

    /// Calls a worker and returns the result, which is `unknown` on a timeout.
    package func result<Value: Sendable>(
        worker: UInt64 = 0, within limit: Duration? = nil, of body: @escaping NodeCall<Value>
    ) async -> Result<Value, AdminFailure> {
        await wait(within: limit, or: .failure(.unknown)) {
            adminGateway.call(worker: worker, body, $0)
        }
    }

    /// Calls a worker, and throws a `Problem` if that fails. `subject` is what may not be found.
    package func call<Value: Sendable>(
        about subject: String? = nil, _ body: @escaping NodeCall<Value>
    ) async throws(Problem) -> Value {
        try await result(of: body).mapError { Problem($0, about: subject) }.get()
    }

    /// See `AdminGateway.clusterInit`.
    package func clusterInit() async throws(Problem) {
        let response = await wait(or: AdminResponse.refused(.unknown)) {
            adminGateway.clusterInit($0)
        }
        if case .refused(let refusal) = response { throw Problem(refusal) }
    }

    /// `send` gets the completion handler, and returns the request's ticket.
    private func wait<Value: Sendable>(
        within limit: Duration? = nil, or timeout: Value,
        _ send: (@escaping @Sendable (Value) -> Void) -> UInt64?
    ) async -> Value {
        let first = FirstValue<Value?>()
        let end = limit.map { min(.current + $0, deadline) } ?? deadline
        let ticket = send { first.set($0) }
        if let value = await first.wait(until: end, fallback: nil) { return value }
        if let ticket { adminGateway.giveUp(ticket) }
        return timeout
    }

    /// Sends a request, and throws a `Problem` if it is rejected.
    package func queryOrThrow(
        _ request: NodeRequest, _ target: AdminGateway.Target = .any(0)
    ) async throws(Problem) -> AdminResponse {
        let response = await ask(request, target)
        if case .refused(let refusal) = response { throw Problem(refusal, of: request) }
        return response
    }

    package func status() async throws(Problem) -> ClusterStatus {
        try await call { $0.status($1) }
    }

    /// The members of the cluster, as this node knows them.
    package func nodes() async throws(Problem) -> [AdminNode] { try await status().nodes }

    package func pause(_ span: Duration = AdminLimits.pollInterval) async {
        await FirstValue().wait(until: .current + span, fallback: ())
    }

    /// The end of a wait of at most `time`. It leaves half of the request's remaining time for
    /// the last step and the response.
    package func limit(_ time: Duration) -> Instant {
        let now = Instant.current
        return now + min(time, (deadline - now) / 2)
    }

    /// This client with a deadline of at most `time` from now, for all its requests together.
    package func limited(to time: Duration) -> AdminClient {
        AdminClient(
            adminGateway: adminGateway, deadline: min(deadline, .current + time),
            healthTime: healthTime)
    }

    package func activeVersion() async throws(Problem) -> ClusterVersion {
        try await status().activeVersion
    }

    /// Runs `query` for all workers concurrently. Returns the responses in worker order.
    package func queryAll<Value: Sendable>(
        _ query: @escaping @Sendable (WorkerAddress) async -> Value
    ) async -> [(address: WorkerAddress, response: Value)] {
        await withTaskGroup(of: (address: WorkerAddress, response: Value).self) { group in
            for address in adminGateway.addresses {
                group.addTask { (address, await query(address)) }
            }
            var responses: [(address: WorkerAddress, response: Value)] = []
            for await response in group { responses.append(response) }
            return responses.sorted { $0.address.worker < $1.address.worker }
        }
    }

    /// Sends a status request to all workers concurrently.
    package func queryAll(_ request: NodeRequest) async -> [(
        address: WorkerAddress, response: AdminResponse
    )] {
        await queryAll { await ask(request, .address($0), within: healthTime) }
    }
}

extension Problem {
    /// Maps the failure of an admin request to an HTTP error.
    package init(_ refusal: AdminFailure) {
        let code = "\(refusal)"
        switch refusal {
        case .malformed:
            self.init(.badRequest, code, "the request or its cursor is malformed")
        case .notFound: self.init(.notFound, code, "not found")
        case .moved:
            self.init(.conflict, code, "the session's connection changed during the request; retry")
        case .busy: self = .busy
        case .unavailable:
            self =
                Problem(.serviceUnavailable, code, "a range is unavailable; retry later")
                .retryAfterOneSecond
        case .unknown:
            self.init(
                .gatewayTimeout, code,
                "request timed out; it may still take effect")
        case .stopped: self.init(.serviceUnavailable, code, "the node is stopping")
        case .starting: self.init(.serviceUnavailable, code, "the node is starting")
        case .nodeAlive:
            self.init(.conflict, code, "the node is alive; use `node leave`, not `node evict`")
        case .nodeDead:
            self.init(
                .conflict, code, "the node is down; use `node evict`, not `node leave`")
        case .nodeLast: self.init(.conflict, code, Self.lastNodeText)
        case .clusterExists: self.init(.conflict, code, Self.clusterExistsText)
        case .nodeNeeded:
            self.init(.conflict, code, Self.nodeNeededText)
        case .tenantUnknown:
            self.init(.notFound, code, Self.tenantUnknownText)
        case .topicInvalid:
            self.init(
                .unprocessableContent, code,
                "the topic is empty, too long, has wildcards or a wrong delay, or is below $SYS, "
                    + "$share or $oshare")
        case .filterInvalid:
            self.init(.unprocessableContent, code, "the topic filter is not allowed")
        case .outsideMountPoint:
            self.init(
                .unprocessableContent, code,
                "'filter' must begin with the client's mount point; see 'apus ctl clients show'")
        case .propertyInvalid:
            self.init(.unprocessableContent, code, "a property of the message is not allowed")
        case .payloadFormatInvalid:
            self.init(.unprocessableContent, code, "the payload is not UTF-8")
        case .qosNotSupported: self = .forbidden(code, by: "MaximumQoS")
        case .retainNotSupported: self = .forbidden(code, by: "RetainEnabled")
        case .wildcardsNotSupported: self = .forbidden(code, by: "WildcardSubscriptionEnabled")
        case .sharesNotSupported: self = .forbidden(code, by: "SharedSubscriptionEnabled")
        case .subscriptionIDsNotSupported:
            self = .forbidden(code, by: "SubscriptionIdentifierEnabled")
        case .quotaExceeded: self = .quota("a quota of the tenant or the session is exhausted")
        case .sessionFiltersFull:
            self = .quota(
                "the session has reached its subscription limit (MaxTopicFiltersPerInbox)")
        case .groupFull:
            self = .quota("the shared group has reached its member limit (MaxSharedGroupMembers)")
        case .storageFull:
            self = .quota("storage is almost full (limits.diskReserve or limits.memory)")
        case .memoryStorage:
            self.init(
                .conflict, code,
                "a single node with storage: memory cannot pause its balancer; turn it off with "
                    + "cluster.balancer.enabled")
        case .tooLarge:
            self.init(
                .contentTooLarge, code,
                "the message is too large; see MaxUserPayloadBytes and limits.memory")
        }
    }

    private static let nodeNeededText =
        "a range has no majority without the node; restart the node or, if its disk is lost, "
        + "accept the data loss with POST /api/v1/cluster/recover"
    private static let tenantUnknownText =
        "the tenant was deleted or is being purged, or it is not configured and tenancy.unknown "
        + "is refuse; create it with `apus ctl tenants set`"
    private static let lastNodeText =
        "this is the last live node that stores data, or the last that serves clients; no other "
        + "node could take over. Start or undrain another node with the same cluster.role first"
    private static let clusterExistsText =
        "the node already belongs to a cluster, or is bootstrapping one with cluster.nodes, or "
        + "is a front node, which can only join one"

    private static func forbidden(_ code: String, by setting: String) -> Problem {
        Problem(.unprocessableContent, code, "the tenant's setting \(setting) does not allow it")
    }
}
