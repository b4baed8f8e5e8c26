import Base
import JSONCoding
import NodeAPI
import NodeSetup
import Policy

/// Endpoints that merge what each node's `NodeMonitor` keeps. Every response names the nodes whose
/// part is missing.
enum MonitorEndpoint {
    static let routes = [
        Route("GET", "/api/v1/cluster/history", role: .viewer, scope: .cluster, history),
        Route("GET", "/api/v1/cluster/resources", role: .viewer, scope: .cluster, resources),
        Route("GET", "/api/v1/cluster/alerts", role: .viewer, scope: .cluster, alerts),
        Route("GET", "/api/v1/cluster/log", role: .admin, scope: .cluster, log),
        Route("GET", "/api/v1/cluster/configuration", role: .admin, scope: .cluster, configuration),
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

    static func history(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        try request.allowQuery("since", "node")
        return try await history(.samples, request) { entries in
            let sum = entries.reduce(into: MetricsSample()) { $0.add($1) }
            let isPartial = request.query("node") == nil && entries.count < sum.members
            return sum.json.adding(["nodes": .integer(entries.count), "partial": .flag(isPartial)])
        }
    }

    /// `merge` makes one sample of the nodes' entries for one time.
    static func history(
        _ topic: JournalEntry.Topic, _ request: AdminRequest, merge: ([JournalEntry]) -> JSONValue
    ) async throws(Problem) -> APIResponse {
        try await history({ .journal(topic, from: $0) }, request, merge: merge)
    }

    /// `query` asks a node for its entries from a time on.
    static func history(
        _ query: (UInt64) -> DiagnosticRequest, _ request: AdminRequest,
        merge: ([JournalEntry]) -> JSONValue
    ) async throws(Problem) -> APIResponse {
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
        let samples = sums.sorted { $0.key < $1.key }.compactMap { time, entries -> JSONValue? in
            // Some nodes may not have taken the newest sample yet.
            let grace = interval / 2
            if entries.count < responses.outcomes.count, time + grace > now { return nil }
            return merge(entries).adding(["time": .number(time)])
        }
        return responses.response([
            "time": .number(now), "intervalSeconds": .number(interval / 1_000),
            "samples": .list(samples),
        ])
    }

    static func resources(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        try request.allowQuery()
        var responses = try await journals(.start, request)
        let nodes = responses.nodes.map(\.node).filter {
            !responses.unreachable.contains($0.rawValue)
        }
        let snapshots = try await request.client.map(nodes) {
            await snapshot(of: $0, request.client)
        }
        let (now, starts) = (request.wallTime.milliseconds, responses.journals)
        var items: [JSONValue] = []
        for (node, snapshot) in zip(nodes, snapshots) {
            guard let snapshot else {
                responses.unreachable.insert(node.rawValue)
                continue
            }
            let start = starts.first { $0.node == node }?.entries.first?.time
            let members: KeyValuePairs<String, JSONValue?> = [
                "memoryUsedBytes": .number(snapshot[.memoryUsed]),
                "memoryLimitBytes": .nonZero(snapshot[.memoryLimit]),
                "diskFreeBytes": snapshot[.diskTotal] == 0 ? nil : .number(snapshot[.diskFree]),
                "diskSizeBytes": .nonZero(snapshot[.diskTotal]),
                "startedAt": start.map { .number($0) },
                "uptimeSeconds": start.map { .number((now - min(now, $0)) / 1_000) },
            ]
            items.append(responses.item(of: node, members))
        }
        return responses.response(["items": .list(items)])
    }

    static func alerts(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        try request.allowQuery()
        let responses = try await journals(.alerts, request)
        let own = await snapshot(of: request.client.adminGateway.node, request.client)
        var alerts = AlertRules.cluster(responses.nodes, own)
        let safeguards = try await journals(.safeguards, request)
        alerts += Safeguard.alerts(safeguards) + RuleFileComparison.alerts(safeguards)
        for (node, entries) in responses.journals { alerts += entries.map { (Alert($0), node) } }
        let items = alerts.sorted { $0.0.isCritical && !$1.0.isCritical }.map { alert, node in
            responses.item(
                of: node,
                [
                    "name": .text(alert.name), "summary": .text(alert.summary),
                    "severity": .text(alert.isCritical ? "critical" : "warning"),
                    "action": .text(alert.action), "tenant": .nonEmpty(alert.tenant),
                    "since": .nonZero(alert.since), "consumer": alert.consumerJSON,
                ])
        }
        return responses.response(["items": .list(items)])
    }

    static func log(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        try request.allowQuery("node", "level", "search", "limit")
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
        var items: [JSONValue] = []
        for (node, line) in lines where items.count < limit {
            let level = EventLevel(rawValue: UInt8(clamping: line[number: 0])) ?? .error
            guard level >= lowest,
                search.isEmpty || line[text: 0].lowercased().firstRange(of: search) != nil
            else { continue }
            let members: KeyValuePairs<String, JSONValue?> = [
                "time": .number(line.time), "level": .text("\(level)"),
                "text": .text(line[text: 0]),
            ]
            items.append(responses.item(of: node, members))
        }
        return responses.response(["items": .list(items)])
    }

    static func configuration(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        try request.allowQuery("node")
        var responses = try await journals(.configuration, request)
        let files = try await journals(.certificates, request)
        responses.addMissingNodes(of: files)
        let items = responses.journals.map { node, entries in
            let certificates = files.journals.filter { $0.node == node }.flatMap(\.entries)
            return responses.item(
                of: node,
                [
                    "listeners": RunningOptions.json(.listeners, entries),
                    "authentication": RunningOptions.json(.authentication, entries),
                    "webhooks": RunningOptions.json(.webhooks, entries),
                    "certificates": .list(certificates.map(certificate)),
                ])
        }
        return responses.response(["items": .list(items)])
    }

    private static func certificate(_ entry: JournalEntry) -> JSONValue {
        [
            "listener": .text(entry[text: 0]), "path": .text(entry[text: 1]),
            "kind": .text(entry[text: 2]), "expiresAt": .number(entry.time),
        ]
    }
}
