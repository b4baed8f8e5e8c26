import Base

/// The pause reasons of one connection. Only `InputScheduler` can change them, which keeps them in
/// step with the port.
struct InputPause {
    fileprivate var reasons: PauseReasons = []

    var isPaused: Bool { !reasons.isEmpty }

    /// Whether any of `candidates` applies.
    func isFor(_ candidates: PauseReasons) -> Bool { !reasons.isDisjoint(with: candidates) }
}

/// Decides which connections a worker reads, and how much work each may cause in one turn.
///
/// Owned by one worker. A connection is in at most one of the waiting lists, and has one of
/// `PauseReasons.endsWithTurn` while it is there.
package struct InputScheduler {
    /// The deliveries that one connection's input may cause in one turn.
    private(set) var quantum: UInt64
    /// The index of the session whose packets or waiting publishes are being handled, if any.
    var reading: Int32? { readingIndex < 0 ? nil : readingIndex }
    private var readingIndex: Int32 = -1
    /// Like `reading`, but only for packets.
    var receiving: Int32? { readingIndex == receivingIndex ? reading : nil }
    private var receivingIndex: Int32 = -1
    /// The deliveries that all connections together should cause in one turn.
    private let turnDeliveries: UInt64
    /// `WorkerMetrics.deliveriesCaused` at the end of the last turn.
    private var deliveredBefore: UInt64 = 0
    private var waitingForTurn: [SessionRef] = []
    private var waitingForRoutes: [SessionRef] = []
    var mail: MailBackpressure
    var wakeUps: WakeUpPolicy

    init(turnDeliveries: Int, node: NodeID, wakeUps: WakeUpOptions = WakeUpOptions()) {
        self.wakeUps = WakeUpPolicy(wakeUps)
        mail = MailBackpressure(node: node)
        self.turnDeliveries = UInt64(turnDeliveries)
        quantum = UInt64(turnDeliveries)
    }

    mutating func beginReading(_ index: Int32) {
        readingIndex = index
        receivingIndex = index
    }

    mutating func endReading() { beginReading(-1) }
    mutating func setReading(_ index: Int32?) { readingIndex = index ?? -1 }

    // MARK: Pausing

    static func pause(_ session: SessionHandle, for reason: PauseReasons, _ port: some WorkerPort) {
        let wasPaused = session.pointee.pause.isPaused
        session.pointee.pause.reasons.formUnion(reason)
        if !wasPaused { port.pauseInput(session.pointee.connection) }
    }

    /// Removes one reason, and resumes reading if it was the last one. `whenNoLongerBusy` runs
    /// before that if the reason was the last of `PauseReasons.busy`.
    static func resume(
        _ session: SessionHandle, from reason: PauseReasons, _ port: some WorkerPort,
        whenNoLongerBusy: () -> Void
    ) {
        guard session.pointee.pause.isFor(reason) else { return }
        session.pointee.pause.reasons.subtract(reason)
        if reason.isSubset(of: .busy), !session.pointee.pause.isFor(.busy) { whenNoLongerBusy() }
        if !session.pointee.pause.isPaused { port.resumeInput(session.pointee.connection) }
    }

    // MARK: Sharing a turn

    var hasWaitingForRoutes: Bool { !waitingForRoutes.isEmpty }
    var hasWaitingForTurn: Bool { !waitingForTurn.isEmpty }

    mutating func waitForTurn(_ session: SessionRef) { waitingForTurn.append(session) }
    mutating func waitForRoutes(_ session: SessionRef) { waitingForRoutes.append(session) }

    /// Lets the connections that waited for route lookups continue in the next turn.
    mutating func releaseWaitingForRoutes() {
        waitingForTurn += waitingForRoutes
        waitingForRoutes.removeAll()
    }

    mutating func takeWaitingForTurn() -> [SessionRef] {
        defer { waitingForTurn.removeAll(keepingCapacity: true) }
        return waitingForTurn
    }

    /// Halves the quantum after a turn with too many deliveries, and doubles it otherwise.
    /// `deliveriesCaused` is the worker's running total.
    mutating func adaptQuantum(deliveriesCaused: UInt64) {
        let delivered = deliveriesCaused &- deliveredBefore
        deliveredBefore = deliveriesCaused
        if delivered > turnDeliveries {
            quantum = max(quantum / 2, min(turnDeliveries, UInt64(WorkerLimits.inputDeliveriesMin)))
        } else if quantum < turnDeliveries {
            quantum = min(quantum * 2, turnDeliveries)
        }
    }

    /// For `Worker.checkInvariants`. It may include connections that have closed.
    var pausedForTurn: [SessionRef] { waitingForTurn }

    /// For `Worker.checkInvariants`. It may include connections that have closed.
    var pausedForRoutes: [SessionRef] { waitingForRoutes }
}
