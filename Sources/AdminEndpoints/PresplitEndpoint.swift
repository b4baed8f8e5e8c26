import APIModel
import Admin
import Base
import KV
import NodeAPI

/// Splits a store in advance, until it has a given number of ranges.
///
/// A request splits for at most `AdminLimits.presplitTime`, and reports whether the store has
/// enough ranges. The caller repeats it until then. No job outlives the request, so a repeated
/// request is safe and may go to any node.
enum PresplitEndpoint {
    static let routes = [
        Route("POST /api/v1/cluster/presplit", .operator, .cluster, presplit)
    ]

    static func presplit(_ request: AdminRequest, _ input: Input<PresplitRequestBody>)
        async throws(Problem) -> Output<PresplitBody>
    {
        let body = try input.decode()
        guard let store = body.store.flatMap(RangeNotation.store(named:)) else {
            throw .member("store", "dist, inbox or retain")
        }
        guard let count = try body.count.checked("count", 1...SplitLimits.rangesPerStoreMax) else {
            throw .member("count", "the desired number of ranges")
        }
        guard store != .system else { throw .systemNotSplittable }
        request.audit.describe("\(count) ranges of store \(store)")
        let client = request.client
        let end = client.limit(AdminLimits.presplitTime)
        var ranges = try await client.ranges().filter { $0.id.store == store }
        let initialCount = ranges.count
        var obstacle: Problem?
        while ranges.count < count, Instant.current < end {
            obstacle = await splitOnce(ranges, store, count, client)
            if obstacle != nil { await client.pause() }
            ranges = try await client.ranges().filter { $0.id.store == store }
        }
        // Without progress, the caller needs the reason. Retrying may help, whatever it is.
        if ranges.count == initialCount, let obstacle {
            throw Problem(.serviceUnavailable, obstacle.code, obstacle.detail).retryAfterOneSecond
        }
        return .json(
            PresplitBody(store: "\(store)", ranges: ranges.count, isComplete: ranges.count >= count)
        )
    }

    /// Makes the next splits of the plan concurrently. Returns the error of one that failed.
    private static func splitOnce(
        _ ranges: [AdminRange], _ store: StoreKind, _ count: Int, _ client: AdminClient
    ) async -> Problem? {
        let splits = PresplitPlan.splits(of: ranges.map(\.bounds), in: store, count: count)
        // The list has a gap while this node knows only one half of a split.
        guard ranges.map(\.bounds.end) == ranges.dropFirst().map(\.bounds.start) + [nil],
            ranges.first?.bounds.start == [], !splits.isEmpty
        else { return Problem(.unavailable) }
        return await withTaskGroup(of: Result<RangeID, Problem>.self) { group in
            for planned in splits.prefix(AdminLimits.presplitConcurrency) {
                group.addTask { await split(ranges[planned.index], at: planned.key, client) }
            }
            var created: Set<RangeID> = []
            var obstacle: Problem?
            for await result in group {
                switch result {
                case .success(let range): created.insert(range)
                case .failure(let problem): obstacle = problem
                }
            }
            await client.waitForRanges { created.isSubset(of: $0.map(\.id)) }
            return obstacle
        }
    }

    private static func split(_ range: AdminRange, at key: [UInt8], _ client: AdminClient) async
        -> Result<RangeID, Problem>
    {
        do throws(Problem) {
            let outcome = try await client.change(
                range.id, .split(near: key, boundaryVersion: range.boundaryVersion))
            if case .split(let upper, _) = outcome { return .success(upper) }
            return .failure(Problem(outcome, of: range) ?? Problem(.unknown))
        } catch {
            return .failure(error)
        }
    }
}
