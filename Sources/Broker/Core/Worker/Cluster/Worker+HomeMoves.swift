import Base
import KV

/// A worker's part in moving a replica between loops: see `RangeHost+HomeMoves`.
extension Worker {
    func receiveHomeMove(_ body: RawSpan, from sender: WorkerAddress) {
        if let message = try? HomeMoveMessage(body), message.step == .closed {
            // Process the old replica's responses before the host confirms that this was done.
            drainCompletions()
            // The new machine numbers its patches from the start, so they cannot be combined with
            // the old machine's responses.
            if message.range.store == .dist { router.clearRouteCache() }
        }
        host.receive(.homeMove, body, from: sender, now: now)
    }
}
