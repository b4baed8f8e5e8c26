import APIModel
import Admin
import Base
import KV
import NodeAPI

/// Endpoints that list ranges, split one, and transfer its leadership.
enum RangeEndpoint {
    static let routes = [
        Route("GET /api/v1/cluster/ranges?store", .viewer, .cluster, list),
        Route("POST /api/v1/cluster/ranges/{range}/split", .operator, .cluster, split),
        Route("POST /api/v1/cluster/ranges/{range}/transfer", .operator, .cluster, transfer),
    ]

    static func list(_ request: AdminRequest) async throws(Problem) -> Output<RangeListBody> {
        var ranges = try await request.client.ranges()
        if let name = request.query("store") {
            guard let store = RangeNotation.store(named: name) else {
                throw .badRequest("queryInvalid", "'store' must be dist, inbox, retain or system")
            }
            ranges.removeAll { $0.id.store != store }
        }
        return .json(RangeListBody(ranges: ranges.map(RangeBody.init)))
    }

    static func split(_ request: AdminRequest, _ input: Input<SplitRequestBody>)
        async throws(Problem) -> Output<SplitBody>
    {
        let body = request.body.isEmpty ? nil : try input.decode()
        let key = try key(body?.key)
        let version = try (body?.boundaryVersion).checked("boundaryVersion", 1...Int.max)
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
            SplitBody(
                range: RangeNotation.text(of: range.id), newRange: RangeNotation.text(of: upper),
                key: RangeNotation.text(of: start)))
    }

    static func transfer(_ request: AdminRequest, _ input: Input<TransferRequestBody>)
        async throws(Problem) -> Output<TransferBody>
    {
        let body = try input.decode()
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
        return .json(TransferBody(range: RangeNotation.text(of: range.id), leader: node.rawValue))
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
