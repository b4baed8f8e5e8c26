import Base
import KV
import NodeAPI

/// Endpoints that list ranges, split one, and transfer its leadership.
enum RangeEndpoint {
    static let routes = [
        Route("GET", "/api/v1/cluster/ranges", role: .viewer, scope: .cluster, list),
        Route(
            "POST", "/api/v1/cluster/ranges/{range}/split", role: .operator, scope: .cluster,
            split),
        Route(
            "POST", "/api/v1/cluster/ranges/{range}/transfer", role: .operator, scope: .cluster,
            transfer),
    ]

    private struct SplitBody: Decodable {
        var key: String?
        var boundaryVersion: Int?
    }

    private struct SplitResult: Encodable {
        let range, newRange, key: String
    }

    private struct TransferBody: Decodable {
        let node: NodeReference?
    }

    private struct TransferResult: Encodable {
        let range: String
        let leader: UInt64
    }

    static func list(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        try request.allowQuery("store")
        var ranges = try await request.client.ranges()
        if let name = request.query("store") {
            guard let store = RangeNotation.store(named: name) else {
                throw .badRequest("queryInvalid", "'store' must be dist, inbox, retain or system")
            }
            ranges.removeAll { $0.id.store != store }
        }
        return .json(["ranges": ranges.map(RangeSummary.init)])
    }

    static func split(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        try request.allowQuery()
        let body = request.body.isEmpty ? SplitBody() : try request.decode(SplitBody.self)
        let key = try key(body.key)
        let version = try body.boundaryVersion.checked("boundaryVersion", 1...Int.max)
            .map(UInt64.init)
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
        return .json(
            SplitResult(
                range: RangeNotation.text(of: range.id), newRange: RangeNotation.text(of: upper),
                key: RangeNotation.text(of: start)))
    }

    static func transfer(_ request: AdminRequest) async throws(Problem) -> APIResponse {
        try request.allowQuery()
        let body = try request.decode(TransferBody.self)
        guard let target = body.node, target != .id(0) else {
            throw .member("node", "the ID or name of a voter of the range")
        }
        let node = try await target.resolve(request.client)
        request.audit.describe("to node \(node.rawValue)")
        let range = try await range(of: request)
        let outcome = try await request.client.change(range.id, .transfer(to: node))
        if let problem = Problem(outcome, of: range) { throw problem }
        await request.client.waitForRanges {
            $0.contains { $0.id == range.id && $0.leader == node }
        }
        return .json(TransferResult(range: RangeNotation.text(of: range.id), leader: node.rawValue))
    }

    private static func key(_ text: String?) throws(Problem) -> [UInt8]? {
        guard let text else { return nil }
        guard text.utf8.count <= 2 * RangeLimits.keyBytesMax, let key = RangeNotation.key(text)
        else {
            throw .member(
                "key", "at most \(RangeLimits.keyBytesMax) bytes in hexadecimal, such as \"8000\"")
        }
        return key
    }

    static func range(of request: AdminRequest) async throws(Problem) -> AdminRange {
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

private struct RangeSummary: Encodable {
    let id, name, store, startKey: String
    let endKey: String?
    let boundaryVersion: UInt64
    let voters, learners: [UInt64]
    let livingVoters, toleratedFailures: Int
    let hasMajority: Bool
    let leader: UInt64?
    let homeLoop, bytes, keys, load: Int?

    init(_ range: AdminRange) {
        id = RangeNotation.text(of: range.id)
        name = range.name
        store = "\(range.id.store)"
        startKey = RangeNotation.text(of: range.bounds.start)
        endKey = range.bounds.end.map { RangeNotation.text(of: $0) }
        boundaryVersion = range.boundaryVersion
        voters = range.voters.map(\.rawValue)
        learners = range.learners.map(\.rawValue)
        livingVoters = range.liveVoters
        toleratedFailures = range.toleratedFailures
        hasMajority = range.hasMajority
        leader = range.leader?.rawValue
        homeLoop = range.homeLoop.map { Int($0.rawValue) }
        bytes = range.usage?.bytes
        keys = range.usage?.keys
        load = range.usage?.load
    }
}
