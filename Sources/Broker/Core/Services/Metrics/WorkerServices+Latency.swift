import Base

/// Feeds the worker's latency histograms.
extension WorkerServices {
    /// Called once in each turn of the loop, after `recordTurnDuration` and the last `endTurn`.
    @inline(__always)
    func closeTurnMetrics() {
        metrics.latency.closeTurn(publishesOut: metrics[.publishesOut])
    }

    /// Records a message that has been written to one client. Retained messages for a new
    /// subscription, redeliveries and the backlog of a client that was offline are left out.
    @inline(__always)
    func recordDeliveryLatency(
        _ message: borrowing Message, _ options: Delivery, _ session: SessionHandle
    ) {
        guard message.publishedAt < messageTime else { return }
        let isRetained = options.isReplay || options.retain && message.retainVersion == 0
        let connectedAt = UInt64(session.pointee.connectedAtSeconds) &* 1_000
        let publishedAt = message.publishedAt.shifted(byMilliseconds: message.wallOffset)
        if isRetained || options.dup || publishedAt.milliseconds < connectedAt {
            metrics.latency.skipDelivery()
        } else {
            metrics.latency.recordDeliveries(1, publishedAt: message.publishedAt, now: messageTime)
        }
    }
}
