import Base
import Broker
import KV

/// Endpoints that list ranges, split one, and transfer its leadership.
enum RangeEndpoint {
    static let routes = [
        Route("GET", "/api/v1/cluster/ranges", role: .viewer, scope: .cluster, list),
        Route(
            "POST", "/api/v1/cluster/ranges/{range}/split", role: .operator, scope: .cluster, split),
        Route(
            "POST", "/api/v1/cluster/ranges/{range}/transfer", role: .operator, scope: .cluster,
            transfer),
    ]

    static func list(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        try request.allowQuery("store")
        var ranges = try await request.client.ranges()
        if let name = request.query("store") {
            guard let store = RangeNotation.store(named: name) else {
                throw .badRequest("queryInvalid", "'store' must be dist, inbox, retain or system")
            }
            ranges.removeAll { $0.id.store != store }
        }
        return .json(["ranges": .list(ranges.map(\.json))])
    }

    static func split(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        try request.allowQuery()
        let document = request.body.isEmpty ? [:] : try request.object(["key", "boundaryVersion"])
        let key = try key(in: document)
        let version = try document.integer("boundaryVersion", 1...Int.max).map(UInt64.init)
        let range = try await range(of: request)
        guard range.id.store != .system else { throw .systemNotSplittable }
        // Of two requests that have seen the same boundaries, only one splits the range.
        let change = AdminRangeChange.split(
            near: key, boundaryVersion: version ?? range.boundaryVersion)
        let outcome = try await request.client.change(range.id, change)
        guard case .split(let upper, let start) = outcome else {
            throw Problem(outcome, of: range) ?? Problem(.unknown)
        }
        await request.client.waitForRanges { $0.contains { $0.id == upper } }
        return .json([
            "range": range.id.json, "newRange": upper.json,
            "key": .text(RangeNotation.text(of: start)),
        ])
    }

    static func transfer(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        try request.allowQuery()
        guard let id = try request.object(["node"]).integer("node", 1...Int.max) else {
            throw .member("node", "the ID of a voter of the range")
        }
        let node = NodeID(UInt64(id))
        let range = try await range(of: request)
        let outcome = try await request.client.change(range.id, .transfer(to: node))
        if let problem = Problem(outcome, of: range) { throw problem }
        await request.client.waitForRanges {
            $0.contains { $0.id == range.id && $0.leader == node }
        }
        return .json(["range": range.id.json, "leader": node.json])
    }

    private static func key(in document: JSONValue) throws(Problem) -> [UInt8]? {
        guard let text = try document.text("key") else { return nil }
        guard text.utf8.count <= 2 * RangeLimits.keyBytesMax, let key = RangeNotation.key(text)
        else {
            throw .member(
                "key", "at most \(RangeLimits.keyBytesMax) bytes in hexadecimal, such as \"8000\"")
        }
        return key
    }

    private static func range(of request: AdminRequest) async throws(Problem) -> AdminRange {
        let id = RangeNotation.range(request.parameters[0])
        guard let range = try await request.client.ranges().first(where: { $0.id == id }) else {
            throw .notFound("range '\(request.parameters[0])'")
        }
        return range
    }
}

extension Problem {
    static let systemNotSplittable = Problem(
        .unprocessableContent, "storeNotSplittable",
        "the store system always has one range; only dist, inbox and retain can be split")
}

extension AdminRange {
    var json: JSONValue {
        var members = [
            JSONMember("id", id.json), JSONMember("name", .text(name)),
            JSONMember("store", .text("\(id.store)")),
            JSONMember("startKey", .text(RangeNotation.text(of: bounds.start))),
        ]
        if let end = bounds.end {
            members.append(JSONMember("endKey", .text(RangeNotation.text(of: end))))
        }
        members += [
            JSONMember("boundaryVersion", .integer(Int(clamping: boundaryVersion))),
            JSONMember("voters", .list(voters.map(\.json))),
            JSONMember("learners", .list(learners.map(\.json))),
            JSONMember("livingVoters", .integer(liveVoters)),
            JSONMember("hasMajority", .flag(hasMajority)),
            JSONMember("toleratedFailures", .integer(toleratedFailures)),
        ]
        if let leader { members.append(JSONMember("leader", leader.json)) }
        if let homeLoop { members.append(JSONMember("homeLoop", homeLoop.json)) }
        if let usage {
            members += [
                JSONMember("bytes", .integer(usage.bytes)),
                JSONMember("keys", .integer(usage.keys)), JSONMember("load", .integer(usage.load)),
            ]
        }
        return .object(members)
    }
}
