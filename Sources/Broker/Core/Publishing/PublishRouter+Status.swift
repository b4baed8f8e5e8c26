import Base

/// What the metrics, a drain and the simulator ask about the messages in flight.
extension PublishRouter {
    var openPublishCount: Int { trackers.count }
    var fanOutCount: Int { fanOuts.count }
    var openQueryCount: Int { routing.openQueryCount }
    var parkedBytes: Int { lines.byteCount }
    var trackerBytes: Int { trackers.byteCount }
    var routeCacheBytes: Int { routing.cacheBytes }

    /// Whether a message or a closed connection still has to reach a range.
    var hasUnstoredWork: Bool {
        !groupReturns.isEmpty || !fanOuts.stored.isEmpty || !departures.isEmpty
    }

    var pauseOwners: [PauseOwner] {
        [
            PauseOwner(.publishLine, "a publish line", lines.pausedConnections),
            PauseOwner(.fanOutQueue, "a fan-out queue", fanOuts.pausedConnections),
            PauseOwner(.congestedRange, "a congested range", pausedPublishers.pausedForRanges),
            PauseOwner(.storedFanOut, "a stored fan-out", fanOuts.stored.pausedConnections),
        ]
    }

    func checkInvariants(_ findings: inout Findings) {
        lines.checkInvariants(&findings)
        fanOuts.checkInvariants(&findings)
    }

    func findLeftovers(_ findings: inout Findings) {
        findings.expectNone(trackers.count, "tracked publishes")
        findings.expectNone(fanOuts.count, "fan-out queues")
        departures.findLeftovers(&findings)
        direct.findLeftovers(&findings)
        lines.findLeftovers(&findings)
        retained.findLeftovers(&findings)
        fanOuts.stored.findLeftovers(&findings)
        findings.expectNone(willSearcher.count, "searches for wills")
        awaited.findLeftovers(&findings)
        deferred.findLeftovers(&findings)
        pausedPublishers.findLeftovers(&findings)
    }
}
