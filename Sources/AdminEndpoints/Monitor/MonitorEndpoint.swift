import APIModel
import Admin
import Base
import NodeAPI
import NodeSetup
import Policy

/// Endpoints that merge what each node's `NodeMonitor` keeps. Every response names the nodes whose
/// part is missing.
enum MonitorEndpoint {
    static let routes = [
        Route("GET /api/v1/cluster/history?since&node", .viewer, .cluster, history),
        Route("GET /api/v1/cluster/resources", .viewer, .cluster, resources),
        Route("GET /api/v1/cluster/alerts", .viewer, .cluster, alerts),
        Route("GET /api/v1/cluster/log?node&level&search&limit", .admin, .cluster, log).neededEarly(
            for: .repair),
        Route("GET /api/v1/cluster/configuration?node", .admin, .cluster, configuration)
            .neededEarly(for: .repair),
    ]

    private static func journals(
        _ topic: JournalEntry.Topic, from time: UInt64 = 0, _ request: AdminRequest
    ) async throws(Problem) -> ClusterResponses {
        try await ask(.journal(topic, from: time), request)
    }

    /// Asks the node that the query names, or else all nodes.
    private static func ask(_ query: DiagnosticRequest, _ request: AdminRequest)
        async throws(Problem) -> ClusterResponses
    {
        let reference = request.query("node").map { NodeReference($0) }
        let node = try await reference?.resolve(request.client, code: "queryInvalid")
        return try await request.client.askEveryNode(query, only: node)
    }

    /// The metrics of a node's first loop, which include those of the whole node.
    private static func snapshot(of node: NodeID, _ client: AdminClient) async -> MetricsSnapshot? {
        let address = WorkerAddress(node: node, worker: WorkerIndex(0))
        let response = await client.ask(
            .snapshot, .address(address), within: AdminClient.diagnosticTime)
        if case .snapshot(let snapshot) = response { return snapshot }
        return nil
    }

    static func history(_ request: AdminRequest) async throws(Problem) -> Output<
        HistoryBody<MetricsSampleBody>
    > {
        return try await history({ .journal(.samples, from: $0) }, request) { time, entries in
            let sum = entries.reduce(into: MetricsSample()) { $0.add($1) }
            var body = sum.body(at: time)
            body.nodes = entries.count
            body.partial = request.query("node") == nil && entries.count < sum.members
            return body
        }
    }

    /// `query` asks a node for its entries from a time on. `merge` makes one sample of the nodes'
    /// entries for one time.
    static func history<Sample>(
        _ query: (UInt64) -> DiagnosticRequest, _ request: AdminRequest,
        merge: (UInt64, [JournalEntry]) -> Sample
    ) async throws(Problem) -> Output<HistoryBody<Sample>> {
        let (now, interval) = (request.wallTime.milliseconds, MonitorLimits.sampleMilliseconds)
        let since = UInt64(try request.number("since", 0...Int.max) ?? 0)
        let oldest = now - min(now, interval * UInt64(MonitorLimits.samplesMax))
        let responses = try await ask(query(max(since + 1, oldest)), request)
        var sums: [UInt64: [JournalEntry]] = [:]
        for (_, entries) in responses.journals {
            // After a clock was set back, a time can appear twice.
            var seen: Set<UInt64> = []
            for entry in entries.reversed() where seen.insert(entry.time).inserted {
                sums[entry.time, default: []].append(entry)
            }
        }
        let samples = sums.sorted { $0.key < $1.key }.compactMap { time, entries -> Sample? in
            // Some nodes may not have taken the newest sample yet.
            let grace = interval / 2
            if entries.count < responses.outcomes.count, time + grace > now { return nil }
            return merge(time, entries)
        }
        return .json(
            HistoryBody(
                time: now, intervalSeconds: interval / 1_000, samples: samples,
                gaps: Inline(responses.gaps)))
    }

    static func resources(_ request: AdminRequest) async throws(Problem) -> Output<
        ClusterList<ResourcesBody>
    > {
        var responses = try await journals(.start, request)
        let nodes = responses.nodes.map(\.node).filter {
            !responses.unreachable.contains($0.rawValue)
        }
        let snapshots = try await request.client.map(nodes) {
            await snapshot(of: $0, request.client)
        }
        let (now, starts) = (request.wallTime.milliseconds, responses.journals)
        var items: [ResourcesBody] = []
        for (node, snapshot) in zip(nodes, snapshots) {
            guard let snapshot else {
                responses.unreachable.insert(node.rawValue)
                continue
            }
            let start = starts.first { $0.node == node }?.entries.first?.time
            items.append(
                ResourcesBody(snapshot, startedAt: start, now: now, of: responses.origin(node)))
        }
        return responses.list(items)
    }

    static func alerts(_ request: AdminRequest) async throws(Problem) -> Output<
        ClusterList<AlertBody>
    > {
        let responses = try await journals(.alerts, request)
        let own = await snapshot(of: request.client.adminGateway.node, request.client)
        var alerts = AlertRules.cluster(responses.nodes, own)
        alerts += RestorePauseEndpoint.alerts(request.configurationStore.snapshot)
        let safeguards = try await journals(.safeguards, request)
        let requiresLogins = request.configurationStore.snapshot.requiresLogins
        alerts += Safeguard.alerts(safeguards, requiresLogins: requiresLogins)
        alerts += RuleFileComparison.alerts(safeguards)
        alerts += try await ClusterListeners.alerts(
            request.configurationStore.tenants.snapshot, request.client)
        for (node, entries) in responses.journals { alerts += entries.map { (Alert($0), node) } }
        let items = alerts.sorted { $0.0.isCritical && !$1.0.isCritical }.map { alert, node in
            alert.body(of: node.map(responses.origin))
        }
        return responses.list(items)
    }

    static func log(_ request: AdminRequest) async throws(Problem) -> Output<
        ClusterList<LogLineBody>
    > {
        guard let named = Configuration.LogLevel(rawValue: request.query("level") ?? "debug") else {
            throw .badRequest(
                "queryInvalid", "'level' must be debug, info, notice, warning or error")
        }
        let (lowest, limit) = (EventLevel(named), try request.limit())
        let search = request.query("search")?.lowercased() ?? ""
        var responses = try await journals(.logWarnings, request)
        if lowest < .warning {
            let others = try await journals(.logLines, request)
            responses.outcomes += others.outcomes
            responses.addMissingNodes(of: others)
        }
        let lines = responses.journals.flatMap { node, entries in entries.map { (node, $0) } }
            .sorted { ($0.1.time, $0.1[number: 1]) > ($1.1.time, $1.1[number: 1]) }
        var items: [LogLineBody] = []
        for (node, line) in lines where items.count < limit {
            let level = EventLevel(rawValue: UInt8(clamping: line[number: 0])) ?? .error
            guard level >= lowest,
                search.isEmpty || line[text: 0].lowercased().firstRange(of: search) != nil
            else { continue }
            let origin = Inline(responses.origin(node))
            items.append(
                LogLineBody(time: line.time, level: "\(level)", text: line[text: 0], origin: origin)
            )
        }
        return responses.list(items)
    }

    static func configuration(_ request: AdminRequest) async throws(Problem) -> Output<
        ClusterList<ConfigurationBody>
    > {
        var responses = try await journals(.configuration, request)
        let files = try await journals(.certificates, request)
        responses.addMissingNodes(of: files)
        let items = responses.journals.map { node, entries in
            let certificates = files.journals.filter { $0.node == node }.flatMap(\.entries)
            var body = RunningOptions.body(entries, of: responses.origin(node))
            body.certificates = certificates.map(certificate)
            return body
        }
        return responses.list(items)
    }

    private static func certificate(_ entry: JournalEntry) -> CertificateBody {
        CertificateBody(
            listener: entry[text: 0], path: entry[text: 1], kind: entry[text: 2],
            expiresAt: entry.time)
    }
}
