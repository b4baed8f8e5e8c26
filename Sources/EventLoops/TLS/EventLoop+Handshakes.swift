import Base

/// A loop's state for scheduling incoming TLS handshakes.
struct HandshakeSchedule {
    var queue: HandshakeQueue
    var budget = HandshakeBudget()
    /// True while `runHandshakes` passes a connection's buffered input to the engine.
    var isRunning = false
}

/// Schedules incoming TLS handshakes, each of which can take milliseconds of CPU time, so that they
/// do not delay connected clients.
///
/// Handshake input stays in the connection's buffer until `runHandshakes` reaches it. A connection
/// that waits to start is still read, so that the loop notices if the client hangs up. A started
/// one is paused instead, because application data and an EOF may follow its last handshake record.
extension EventLoop {
    /// The number of handshakes that wait to start.
    package var waitingHandshakeCount: Int { handshakes.pointee.queue.waitingCount }

    /// Returns true if the input of a handshake must not be processed now. The connection is then
    /// in the queue or closing.
    func defersHandshake(_ index: Int32, _ bytes: UnsafeMutableRawBufferPointer) -> Bool {
        let record = table[index]
        let slot = record.pointee.stageSlot
        guard !handshakes.pointee.isRunning, tls.isScheduled(slot),
            tls.hasWholeRecord(slot, UnsafeRawBufferPointer(bytes))
        else { return false }
        let id = table.id(of: index)
        if tls.hasStarted(slot) {
            pauseReading(id)
            handshakes.pointee.queue.addStarted(id)
        } else if !handshakes.pointee.queue.isWaitingToStart(id), !refusesPlainText(index, bytes) {
            let listener = Int(record.pointee.listener)
            if handshakes.pointee.queue.addNew(id, listener: listener, now: now) {
                setDeadline(index, now + options.tls.waitTimeMax)
            } else {
                beginClose(index, .handshakeFailed(Self.queueFull), flush: false)
            }
        }
        return true
    }

    private static let queueFull = "too many TLS handshakes are waiting; add loops or nodes"
    private static let waitedTooLong = "the TLS handshake waited too long; add loops or nodes"

    /// Why a connection is closed whose deadline has passed before it was announced.
    func timeoutReason(_ connection: ConnectionID) -> CloseReason {
        handshakes.pointee.queue.isWaitingToStart(connection)
            ? .handshakeFailed(Self.waitedTooLong) : .timeout
    }

    /// Runs this turn's slice of queued handshakes. Called only if the queue is not empty.
    @inline(never)
    func runHandshakes() {
        let inputs = state.pointee.counters.reads &+ state.pointee.counters.mailBlocksIn
        guard
            let end = handshakes.pointee.budget.sliceEnd(
                turnStart: now, now: System.now, inputs: inputs)
        else { return requestTurn() }
        // Without a step, the rest of the queue waits for a running handshake to end.
        while let step = handshakes.pointee.queue.next(canStart: canStartHandshake) {
            run(step)
            let time = System.now
            handshakes.pointee.budget.recordSlice(endedAt: time)
            if time >= end { return requestTurn() }
        }
    }

    private func canStartHandshake(_ connection: ConnectionID) -> Bool {
        tls.canStart(table[connection.index].pointee.stageSlot)
    }

    private func run(_ step: HandshakeQueue.Step) {
        switch step {
        case .started(let id):
            guard table.find(id)?.pointee.flags.contains(.closing) == false else { return }
            resumeReading(id)
            processHandshakeInput(id.index)
        case .new(let id, let since):
            guard table[id.index].pointee.flags.isDisjoint(with: [.closing, .hungUp]) else {
                return beginClose(id.index, .peerClosed, flush: true)
            }
            creditWait(id.index, now - since)
            processHandshakeInput(id.index)
        }
    }

    private func processHandshakeInput(_ index: Int32) {
        handshakes.pointee.isRunning = true
        deliverPending(index)
        handshakes.pointee.isRunning = false
    }

    /// Moves the connection's accept time forward, so that its timeouts exclude the wait.
    private func creditWait(_ index: Int32, _ wait: Duration) {
        let record = table[index]
        let arrival = arrivals[pointer: tls.arrival(record.pointee.stageSlot)]
        arrival.pointee.takenAt = arrival.pointee.takenAt + wait
        let allowed = listeners[Int(record.pointee.listener)].handshakeTime ?? options.handshakeTime
        setDeadline(index, arrival.pointee.takenAt + allowed)
    }

    private func setDeadline(_ index: Int32, _ deadline: Instant) {
        timers.cancel(table[index].pointee.deadline)
        table[index].pointee.deadline = timers.schedule(
            at: deadline, token: table.id(of: index).rawValue, kind: TimerKind.connection.rawValue)
    }

    /// Removes a closed connection from the queue. Its end may allow a waiting handshake to start.
    func leaveHandshakeQueue(_ index: Int32) {
        guard !handshakes.pointee.queue.isEmpty else { return }
        handshakes.pointee.queue.remove(
            table.id(of: index), listener: Int(table[index].pointee.listener))
        requestTurn()
    }
}
