import Base

extension RangeClient {
    /// The bytes of the pending batches that contain a command larger than a whole batch. Ranges
    /// that make no progress are left out, so that they do not hold up messages to other ranges.
    package func largeBatchBytes(at now: Instant) -> Int {
        var byteCount = 0
        for route in routes.joined() {
            guard let oldest = route.inFlight.first,
                now < oldest.proposedAt + RangeLimits.unproposedTimeMax
            else { continue }
            for batch in route.inFlight + route.waiting
            where batch.bytes.count > 2 * RangeLimits.batchBytesMax {
                byteCount += batch.bytes.count
            }
        }
        return byteCount
    }

    /// Whether a command that was proposed to `range` no later than `moment` has no response yet.
    package func hasPendingCommand(in range: RangeID, proposedBy moment: Instant) -> Bool {
        guard let route = routeByRange[range],
            let oldest = route.inFlight.first ?? route.waiting.first
        else { return false }
        return oldest.createdAt <= moment
    }
}
