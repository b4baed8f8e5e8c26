import Base
import KV
import NodeAPI
import Policy

/// Passes the calls of the shell and the simulator to the layers, which other modules cannot see.
extension Worker {
    // MARK: WorkerServices

    package var isDraining: Bool { services.isDraining }
    package var eventTotals: EventTotals { services.eventTotals }
    package var hasTenantAtShare: Bool { services.hasTenantAtShare }
    package var hasRoomForRetry: Bool { services.hasRoomForRetry }
    package var isWakeUpReviewDue: Bool { services.isWakeUpReviewDue }

    /// Another module would copy the whole reporter to ask `events.isEmpty`.
    package var hasEvents: Bool { !services.events.isEmpty }
    package var waitsForMailRoom: Bool { services.input.mail.waitsForLoop }
    package var isStarting: Bool {
        get { services.draining.isStarting }
        set { services.draining.isStarting = newValue }
    }

    package var metrics: WorkerMetrics { services.metrics }

    /// For setting up and for tests. From another module, each access allocates.
    package var events: EventReporter {
        _read { yield services.events }
        _modify { yield &services.events }
    }

    package var address: WorkerAddress { services.address }
    package var now: Instant { services.now }
    package var wallTime: WallTime { services.wallTime }
    package var limits: NodeLimits { services.limits }

    package func recordTurnDuration(_ length: UInt64) { services.recordTurnDuration(length) }
    package func recordMemoryUse(_ used: Int) { services.recordMemoryUse(used) }
    package func recordFreeDisk(free: UInt64) { services.recordFreeDisk(free: free) }
    package func report(_ event: NodeEvent) { services.report(event) }

    package func awaitsAcknowledgements(_ index: Int32) -> Bool {
        services.awaitsAcknowledgements(index)
    }

    package func prefetchSessions(_ cells: UnsafeBufferPointer<Int32>) {
        services.sessions.prefetch(cells)
    }

    package func commitPendingOutput(_ index: Int32) { services.commitPendingOutput(index) }
    package func takePlatformEvents() -> [PlatformEvent] { services.takePlatformEvents() }
    package func takeEvents() -> [EventRecord] { services.takeEvents() }
    package func closeTurnMetrics() { services.closeTurnMetrics() }

    package func traffic(ofListener index: Int, named name: String) -> MetricsSnapshot.Listener {
        services.traffic(ofListener: index, named: name)
    }

    package func reviewWakeUps(isCarried: Bool) -> Duration {
        services.reviewWakeUps(isCarried: isCarried)
    }

    // MARK: Deliverer

    package var pinnedRecordCount: Int { deliverer.pinnedRecordCount }

    package func outputDrained(_ index: Int32) { deliverer.outputDrained(index) }

    // MARK: PublishRouter

    package var returnBytesMax: Int {
        get { router.returnBytesMax }
        set { router.returnBytesMax = newValue }
    }

    // MARK: ConnectionHandler

    package var acceptPause: Duration { connectionHandler.acceptPause }
    package var hasConnections: Bool { connectionHandler.hasConnections }

    package func completeAuthorization(token: UInt64, _ verdict: AccessVerdict) {
        connectionHandler.completeAuthorization(token: token, verdict)
    }

    package func accepted(
        _ key: ConnectionKey, listener: UInt16, peer: PeerName, connectDeadline: Instant? = nil,
        isTooFast: Bool = false
    ) -> Int32 {
        connectionHandler.accepted(
            key, listener: listener, peer: peer, connectDeadline: connectDeadline,
            isTooFast: isTooFast)
    }

    package func turnedAway(
        _ peer: PeerName, because cause: EventCause, isRoutine: Bool = false,
        certificate: RefusalHistory.Certificate? = nil
    ) {
        connectionHandler.turnedAway(
            peer, because: cause, isRoutine: isRoutine, certificate: certificate)
    }

    package func peer(of index: Int32) -> PeerName? { connectionHandler.peer(of: index) }

    package func upgraded(_ index: Int32, from peer: PeerName, isTooFast: Bool) {
        connectionHandler.upgraded(index, from: peer, isTooFast: isTooFast)
    }

    package func completeAuthentication(token: UInt64, _ result: AuthenticationResult) {
        connectionHandler.completeAuthentication(token: token, result)
    }

    package func closed(_ index: Int32, _ reason: ConnectionEnd) {
        connectionHandler.closed(index, reason)
    }

    package func receive(_ index: Int32, _ bytes: UnsafeMutableRawBufferPointer) -> Int {
        connectionHandler.receive(index, bytes)
    }

    package func isHeld(_ index: Int32) -> Bool { connectionHandler.isHeld(index) }
    package func checkWrites() { connectionHandler.checkWrites() }
}
