import Admin
import Base
import KV
import NodeAPI
import NodeServices

/// Lists ranges, and sends a change to a range's leader on whichever node and loop it is.
extension AdminClient {
    /// The ranges of all stores as this node knows them, ordered by store and key.
    func ranges() async throws(Problem) -> [AdminRange] { try await status().ranges }

    /// Requests a change and follows redirects to the leader. Only `notLeader` is retried, because
    /// it means that nothing was changed. It is returned if no leader is found in time.
    func change(_ range: RangeID, _ change: AdminRangeChange) async throws(Problem)
        -> RangeChangeOutcome
    {
        let end = limit(AdminLimits.leaderSearchTime)
        var target = AdminGateway.Target.any(0)
        var redirects = 0
        while true {
            let response = await ask(.changeRange(range, change), target)
            // The leader's node may have stopped before or after it made the change.
            if response == .refused(.moved) { return .unknown }
            if case .refused(let refusal) = response { throw Problem(refusal) }
            guard case .rangeChange(let outcome) = response else { throw Problem(.unavailable) }
            guard case .notLeader(let leader) = outcome else { return outcome }
            if let leader, redirects < AdminLimits.redirectsMax {
                redirects += 1
                target = .address(leader)
                continue
            }
            guard Instant.current < end else { return outcome }
            await pause()
            redirects = 0
            target = .any(0)
        }
    }

    /// Waits briefly until this node's ranges show a completed change, so that the caller's next
    /// request sees it.
    func waitForRanges(until isShown: ([AdminRange]) -> Bool) async {
        let end = limit(AdminLimits.rangeUpdateTime)
        while let ranges = try? await ranges(), !isShown(ranges), Instant.current < end {
            await pause()
        }
    }

}
