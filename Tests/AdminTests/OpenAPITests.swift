import Admin
import AdminEndpoints
import Base
import JSONCoding
import NodeServices
import NodeSetup
import Policy
import SinkRuntime
import TestKit
import Testing

/// One request to an operation, with its expected status.
struct Exchange: Sendable {
    var operation: String
    var status: Int
    /// The percent-encoded path segments that replace the `{names}`, in order. `query` follows them
    /// and includes its `?`.
    var parameters: [String] = []
    var query = ""
    var json: String?
    var headers: [String] = []

    init(
        _ operation: String, _ status: Int, _ parameters: [String] = [], query: String = "",
        json: String? = nil, headers: [String] = []
    ) {
        self.operation = operation
        self.status = status
        self.parameters = parameters
        self.query = query
        self.json = json
        self.headers = headers
    }
}

@Suite("The OpenAPI document and the API's responses", .serialized, .ownThreads)
struct OpenAPITests {
    /// An operation of the document.
    private struct Operation {
        var method: String
        var path: String
        var description: JSONValue
    }

    private let document: JSONValue
    private let operations: [String: Operation]

    init() throws {
        document = try JSONReader.decode(AdminServer.openAPI)
        var found: [String: Operation] = [:]
        for path in document["paths"]?.members ?? [] {
            for method in path.value.members ?? [] where method.name != "parameters" {
                let id = try #require(method.value["operationId"]?.text)
                #expect(found[id] == nil, "\(id) appears twice")
                found[id] = Operation(
                    method: method.name.uppercased(), path: path.name, description: method.value)
            }
        }
        operations = found
    }

    @Test("the document describes exactly the served routes")
    func routes() {
        let described = operations.values.map { "\($0.method) \($0.path)" }.sorted()
        let served = RouteTable.routes.map { "\($0.method) \($0.path)" }.sorted()
        #expect(described == served)
    }

    @Test("the document is OpenAPI 3.1 and all its references resolve")
    func references() {
        #expect(document["openapi"] == "3.1.0")
        let checker = SchemaChecker(document: document)
        func walk(_ value: JSONValue) {
            if value["$ref"] != nil {
                #expect(checker.resolve(value) != .null, "\(value)")
            }
            for member in value.members ?? [] { walk(member.value) }
            for item in value.list ?? [] { walk(item) }
        }
        walk(document)
    }

    /// The session `plain` is clean and connected, `kept` is persistent and connected, and `away`
    /// is persistent and offline.
    private static let exchanges: [Exchange] = [
        Exchange("live", 200), Exchange("ready", 200), Exchange("metrics", 200),
        Exchange("clusterMetrics", 200),
        Exchange("openapi", 200), Exchange("whoami", 200), Exchange("reload", 200),
        Exchange("showLogLevel", 200), Exchange("setLogLevel", 200, json: #"{"level": "debug"}"#),
        Exchange("setLogLevel", 400, json: #"{"level": "loud"}"#),
        // Messages.
        Exchange("publish", 200, json: #"{"topic": "nobody", "qos": 1}"#),
        Exchange("publish", 200, json: #"{"topic": "kept/1", "qos": 2, "payload": "x"}"#),
        Exchange(
            "publish", 200,
            json: """
                {"topic": "r/text", "retain": true, "qos": 1, "payload": "gr\\u00fc\\u00df dich",
                "messageExpiryInterval": 60, "payloadFormatIndicator": 1,
                "contentType": "text/plain", "responseTopic": "r/answer",
                "correlationDataBase64": "AAH/",
                "userProperties": [{"name": "a", "value": "b"}, {"name": "a", "value": ""}]}
                """),
        Exchange(
            "publish", 200,
            json: #"{"topic": "r/bytes", "retain": true, "payloadBase64": "AP8="}"#),
        Exchange("publish", 400, json: #"{"payload": "x"}"#),
        Exchange("publish", 400, json: #"{"topic": "a", "qos": 3}"#),
        Exchange("publish", 400, json: #"{"topic": "a", "tenant": "-"}"#),
        Exchange("publish", 422, json: #"{"topic": "a/+"}"#),
        Exchange("publish", 422, json: #"{"topic": "$SYS/broker/uptime"}"#),
        Exchange("publish", 404, json: #"{"topic": "a", "tenant": "unknown"}"#),
        Exchange("listRetained", 200),
        Exchange("listRetained", 200, query: "?filter=r/%2B&limit=1"),
        Exchange("listRetained", 422, query: "?filter=a%23"),
        Exchange("listRetained", 400, query: "?limit=0"),
        Exchange("listRetained", 400, query: "?cursor=nonsense"),
        Exchange("showRetained", 200, ["r%2Ftext"]), Exchange("showRetained", 200, ["r%2Fbytes"]),
        Exchange("showRetained", 404, ["r%2Fnone"]), Exchange("showRetained", 422, ["r%2F%2B"]),
        Exchange("clearRetained", 204, ["r%2Ftext"]),
        Exchange("clearRetained", 404, ["r%2Ftext"]), Exchange("clearRetained", 422, ["%23"]),
        // Sessions.
        Exchange("listSessions", 200),
        Exchange("listSessions", 200, query: "?online=false&limit=1"),
        Exchange("listSessions", 400, query: "?online=maybe"),
        Exchange("showSession", 200, ["plain"]), Exchange("showSession", 200, ["kept"]),
        Exchange("showSession", 200, ["away"]), Exchange("showSession", 404, ["nobody"]),
        Exchange("showSession", 404, ["plain"], query: "?tenant=other"),
        Exchange("subscribe", 201, ["plain"], json: #"{"filter": "on/#", "qos": 1}"#),
        Exchange("subscribe", 200, ["plain"], json: #"{"filter": "on/#", "qos": 2}"#),
        Exchange(
            "subscribe", 201, ["away"],
            json: #"{"filter": "on/#", "noLocal": true, "subscriptionIdentifier": 7}"#),
        Exchange("subscribe", 201, ["kept"], json: #"{"filter": "on/#"}"#),
        Exchange("subscribe", 404, ["nobody"], json: #"{"filter": "on/#"}"#),
        Exchange("subscribe", 422, ["kept"], json: #"{"filter": "on/#/x"}"#),
        Exchange("subscribe", 400, ["kept"], json: #"{"filter": 1}"#),
        Exchange("publish", 200, json: #"{"topic": "on/behalf", "qos": 1}"#),
        Exchange("showSession", 200, ["away"]), Exchange("showSession", 200, ["plain"]),
        Exchange("unsubscribe", 204, ["plain"], query: "?filter=on/%23"),
        Exchange("unsubscribe", 404, ["plain"], query: "?filter=on/%23"),
        Exchange("unsubscribe", 204, ["away"], query: "?filter=on/%23"),
        Exchange("unsubscribe", 404, ["nobody"], query: "?filter=on/%23"),
        Exchange("unsubscribe", 400, ["away"]),
        Exchange("endSession", 204, ["plain"]), Exchange("endSession", 409, ["away"]),
        Exchange("endSession", 204, ["away"], query: "?discard=true"),
        Exchange("endSession", 404, ["away"], query: "?discard=true"),
        Exchange("endSession", 404, ["nobody"]),
        // Nodes. This is a single node without a cluster.
        Exchange("listNodes", 200), Exchange("listNodes", 400, query: "?all=true"),
        Exchange("listRanges", 200), Exchange("listRanges", 400, query: "?all=true"),
        Exchange("listRanges", 200, query: "?store=inbox"),
        Exchange("listRanges", 400, query: "?store=outbox"),
        Exchange("splitRange", 200, ["inbox-1"], json: #"{"key": "0010", "boundaryVersion": 1}"#),
        Exchange("splitRange", 409, ["inbox-1"], json: #"{"key": "0008", "boundaryVersion": 1}"#),
        Exchange("splitRange", 422, ["inbox-1"], json: #"{"key": "0010"}"#),
        Exchange("splitRange", 400, ["inbox-1"], json: #"{"key": "xy"}"#),
        Exchange("splitRange", 404, ["inbox-999"]),
        Exchange("transferRange", 200, ["inbox-1"], json: #"{"node": 1}"#),
        Exchange("transferRange", 409, ["inbox-1"], json: #"{"node": 2}"#),
        Exchange("transferRange", 400, ["inbox-1"], json: "{}"),
        Exchange("verifyRange", 409, ["inbox-1"]), Exchange("showVerification", 409, ["inbox-1"]),
        Exchange("presplitStore", 200, json: #"{"store": "retain", "count": 6}"#),
        Exchange("openExport", 409, json: #"{"store": "inbox"}"#),
        Exchange("openExport", 400, json: #"{"store": "dist"}"#),
        Exchange("readExport", 404, ["none"]), Exchange("closeExport", 404, ["none"]),
        Exchange("presplitStore", 422, json: #"{"store": "system", "count": 2}"#),
        Exchange("presplitStore", 400, json: #"{"store": "inbox", "count": 0}"#),
        Exchange("showRebalance", 200), Exchange("stopRebalance", 200),
        Exchange("startRebalance", 409, json: "{}"),
        Exchange("startRebalance", 400, json: #"{"rate":0}"#),
        Exchange("showBalancer", 200), Exchange("pauseBalancer", 409),
        Exchange("resumeBalancer", 204), Exchange("listReplicaCounts", 200),
        Exchange("setVoters", 202, ["inbox"], json: #"{"voters": 1}"#),
        Exchange("setVoters", 422, ["inbox"], json: #"{"voters": 2}"#),
        Exchange("setVoters", 409, ["inbox"], json: #"{"voters": 3}"#),
        Exchange("setVoters", 400, ["inbox"], json: #"{"voters": 9}"#),
        Exchange("setVoters", 404, ["outbox"], json: #"{"voters": 1}"#),
        Exchange("initCluster", 409), Exchange("resumeAfterRestore", 204),
        Exchange("showLoginRequirement", 200), Exchange("clearLoginRequirement", 204),
        Exchange("showClusterVersion", 200), Exchange("finalizeUpgrade", 200),
        Exchange("drainNode", 409, ["1"]), Exchange("drainNode", 404, ["one"]),
        Exchange("undrainNode", 409, ["1"]),
        Exchange("leaveCluster", 409, ["1"]), Exchange("leaveCluster", 404, ["one"]),
        Exchange("recoverCluster", 409, json: #"{"lostNodes": [2]}"#),
        Exchange("recoverCluster", 400, json: #"{"lostNodes": ["two"]}"#),
        Exchange("removeNode", 409, ["1"]), Exchange("removeNode", 404, ["-1"]),
        Exchange("removeNode", 409, ["1"], query: "?force=true"),
        Exchange("removeNode", 400, ["1"], query: "?force=maybe"),
    ]

    /// The session `kept` has an unacknowledged message, and is a member of the group `team`.
    private static let dataExchanges: [Exchange] = [
        Exchange("publish", 200, json: #"{"topic": "a"}"#, headers: ["Idempotency-Key: one"]),
        Exchange("publish", 422, json: #"{"topic": "b"}"#, headers: ["Idempotency-Key: one"]),
        Exchange("publishOnce", 200, ["two"], json: #"{"topic": "jobs", "qos": 1}"#),
        Exchange("publishOnce", 422, ["two"], json: #"{"topic": "other"}"#),
        Exchange("publishOnce", 400, ["%01"], json: #"{"topic": "a"}"#),
        Exchange("publishBatch", 200, json: #"{"messages": [{"topic": "a"}, {"topic": "+"}]}"#),
        Exchange(
            "publishBatch", 200, json: #"{"messages": [{"topic": "a"}], "idempotencyKey": "b"}"#),
        Exchange("publishBatch", 400, json: #"{"messages": []}"#),
        Exchange("listSubscribers", 200, query: "?topic=kept/1"),
        Exchange("listSubscribers", 422, query: "?topic=%23"),
        Exchange("showSessionQueue", 200, ["kept"]), Exchange("showSessionQueue", 404, ["nobody"]),
        Exchange("listGroups", 200), Exchange("showGroupQueue", 200, ["$share%2Fteam%2Fjobs"]),
        Exchange("showGroupQueue", 404, ["$share%2Fnone%2Fjobs"]),
        Exchange("disconnectClients", 400, json: #"{"user": ""}"#),
        Exchange("disconnectClients", 200, json: #"{"clientIDs": ["nobody"]}"#),
        Exchange("disconnectClients", 200, json: #"{"all": true}"#),
        Exchange("expireSessions", 200, json: #"{"idleSeconds": 0}"#),
        Exchange("expireSessions", 400, json: "{}"),
        Exchange("expireRetained", 200, json: #"{"ageSeconds": 0, "filter": "r/#"}"#),
        Exchange("expireRetained", 422, json: #"{"ageSeconds": 0, "filter": "r#"}"#),
        Exchange("expireQueued", 200, json: #"{"filter": "r/#", "before": "5s"}"#),
        Exchange("expireQueued", 400, json: #"{"filter": "r#"}"#),
    ]

    private static let configurationExchanges: [Exchange] = [
        Exchange("putTenant", 201, ["acme"], json: #"{"settings": {"SessionInboxSize": 5}}"#),
        Exchange("putTenant", 412, ["acme"], json: "{}", headers: ["If-None-Match: *"]),
        Exchange("putTenant", 422, ["acme"], json: #"{"settings": {"Unknown": 5}}"#),
        Exchange("patchTenant", 200, ["acme"], json: #"{"reset": ["SessionInboxSize"]}"#),
        Exchange("listTenants", 200), Exchange("showTenant", 200, ["acme"]),
        Exchange("showTenant", 404, ["unknown"]),
        Exchange("putUser", 201, ["anna"], query: "?tenant=acme", json: #"{"password": "x"}"#),
        Exchange("putUser", 422, ["anna"], json: "{}"),
        Exchange("importUsers", 200, json: #"{"users": [{"name": "bob", "password": "x"}]}"#),
        Exchange("importUsers", 422, json: #"{"users": [{"name": "bob"}]}"#),
        Exchange("listUsers", 200), Exchange("showUser", 200, ["bob"]),
        Exchange("deleteUser", 204, ["bob"]), Exchange("deleteUser", 404, ["bob"]),
        Exchange("showUser", 404, ["bob"]),
        Exchange("putRules", 201, json: #"{"text": "default allow"}"#),
        Exchange("putRules", 422, json: #"{"text": "nonsense"}"#),
        Exchange("listRules", 200), Exchange("showRules", 200), Exchange("deleteRules", 204),
        Exchange("showRules", 404), Exchange("showRuleFile", 404),
        Exchange("createBan", 201, json: #"{"client": "x", "durationSeconds": 60, "reason": "y"}"#),
        Exchange("createBan", 422, json: "{}"),
        Exchange("importBans", 200, json: #"{"bans": [{"network": "203.0.113.0/24"}]}"#),
        Exchange("listBans", 200), Exchange("deleteBan", 204, query: "?client=x"),
        Exchange("deleteBan", 404, query: "?client=x"),
        Exchange("createKey", 201, json: #"{"name": "app", "role": "viewer"}"#),
        Exchange("createKey", 409, json: #"{"name": "app", "role": "viewer"}"#),
        Exchange("listKeys", 200), Exchange("showKey", 200, ["app"]),
        Exchange("deleteKey", 204, ["app"]), Exchange("showKey", 404, ["app"]),
        Exchange("deleteTenant", 409, ["acme"]), Exchange("importTenantDeletion", 409, ["acme"]),
        Exchange("deleteTenant", 204, ["acme"], query: "?purge=true"),
        Exchange("deleteTenant", 404, ["acme"]), Exchange("importTenantDeletion", 204, ["former"]),
    ]

    private static let inspectionExchanges: [Exchange] = [
        Exchange("listSessions", 200, query: "?allTenants=true&details=true"),
        Exchange("listSessions", 400, query: "?allTenants=true&tenant=a"),
        Exchange("why", 200, query: "?client=kept&topic=a"),
        Exchange("why", 200, query: "?client=x"),
        Exchange("listDrops", 200), Exchange("listRefusals", 200),
        Exchange("listTenantSettings", 200),
        Exchange("checkRules", 200, json: #"{"text": "default deny", "try": {"topic": "a"}}"#),
        Exchange("checkRules", 200, json: #"{"text": "nonsense"}"#),
        Exchange("checkRules", 400, json: #"{"try": {"topic": "a#"}}"#),
        Exchange("clusterHistory", 200), Exchange("clusterHistory", 400, query: "?node=7"),
        Exchange("clusterResources", 200), Exchange("listAlerts", 200),
        Exchange("listLogLines", 200), Exchange("listLogLines", 400, query: "?level=loud"),
        Exchange("showConfiguration", 200),
    ]

    private func startMonitor(_ rig: AdminRig) throws {
        let (log, time) = (RecentLog(), WallTime(milliseconds: 1_700_000_000_000))
        log.add(.notice, "started", at: time)
        NodeMonitor(Configuration(), rig.node.adminGateway, try CertificateStore([]), log: log) {
            time
        }
        .start(listeners: [])
    }

    @Test("operations respond as the document describes")
    func responses() throws {
        let rig = try AdminRig { _ in
        } node: { options in
            options.versions = .supported
            options.tenants.replace { table in
                var table = table
                table.configure(
                    defaults: TenantOverrides(), tenants: [:], acceptsUnknown: false)
                return table
            }
        }
        try startMonitor(rig)
        let sinks = try rig.startSinks()
        defer { sinks.stop() }
        let clients = [
            rig.client("plain"), rig.client("kept", isStored: true),
            rig.client("away", isStored: true),
        ]
        clients[1].subscribe("kept/#")
        clients[1].subscribe("$share/team/jobs")
        #expect(rig.request("DELETE", "/api/v1/sessions/away")?.status == 204)
        waitUntilOffline(rig)
        var seen: Set<String> = []
        withExtendedLifetime(clients) {
            let lists = [
                Self.inspectionExchanges, Self.exchanges, Self.dataExchanges,
                Self.configurationExchanges, Exchange.ofSinks, Exchange.ofStreams,
                Exchange.ofBackends, Exchange.ofTransfer, Exchange.ofTraffic,
            ]
            for exchange in lists.joined() {
                check(exchange, rig)
                seen.insert(exchange.operation)
            }
        }
        // Tests/System/EndToEnd calls the operations for troubleshooting.
        let required = operations.filter { $1.description["tags"] != .list(["troubleshooting"]) }
        #expect(Set(required.keys).subtracting(seen) == [])
    }

    /// Waits until the session `away` is shown as offline, which happens once its owner has been
    /// released.
    private func waitUntilOffline(_ rig: AdminRig) {
        let isAway = Patience.waits {
            let reply = rig.request("GET", "/api/v1/sessions/away")
            return reply?.text.contains(#""online":false"#) == true
        }
        #expect(isAway, "the session is still online")
    }

    private func check(_ exchange: Exchange, _ rig: AdminRig) {
        guard let operation = operations[exchange.operation] else {
            Issue.record("\(exchange.operation) is not described")
            return
        }
        var parameters = exchange.parameters[...]
        let path = operation.path.split(separator: "/", omittingEmptySubsequences: false).map {
            $0.hasPrefix("{") ? parameters.popFirst() ?? "" : String($0)
        }.joined(separator: "/")
        let reply = rig.request(
            operation.method, path + exchange.query, json: exchange.json, headers: exchange.headers)
        let comment = Comment(rawValue: "\(exchange): \(reply?.text ?? "no response")")
        guard let reply, reply.status == exchange.status else {
            Issue.record("\(exchange): \(reply?.status ?? 0) \(reply?.text ?? "")")
            return
        }
        let checker = SchemaChecker(document: document)
        checkRequest(exchange, operation.description, checker)
        guard let response = operation.description["responses"]?["\(reply.status)"] else {
            Issue.record("\(exchange): the status is not described")
            return
        }
        guard let content = checker.resolve(response)["content"]?.members?.first else {
            #expect(reply.body.isEmpty, comment)
            return
        }
        #expect(reply.headers["content-type"] == content.name, comment)
        guard content.name.contains("json"), let schema = content.value["schema"] else { return }
        guard let body = try? JSONReader.decode(reply.body) else {
            Issue.record("\(exchange): not JSON: \(reply.text)")
            return
        }
        #expect(checker.faults(of: body, schema) == [], comment)
    }

    /// Checks that a request body that the server accepted also conforms to the document.
    private func checkRequest(
        _ exchange: Exchange, _ description: JSONValue, _ checker: SchemaChecker
    ) {
        guard let json = exchange.json, exchange.status < 300,
            let schema = description["requestBody"]?["content"]?["application/json"]?["schema"],
            let body = try? JSONReader.decode(Array(json.utf8))
        else { return }
        #expect(checker.faults(of: body, schema) == [], "\(json)")
    }
}
