import Base
import CLinux

/// Closes connections. A close can be requested at any time, but it is reported and performed
/// between callbacks, so that no record is freed while a caller refers to it.
extension EventLoop {
    /// Closes a connection. With `afterFlush`, queued output is sent first and the peer gets time
    /// to read it. Otherwise queued output is dropped. `closed` is called in this turn or the next.
    /// Does nothing if the connection is already closing.
    package func close(_ connection: ConnectionID, afterFlush: Bool) {
        guard table.find(connection) != nil else { return }
        if afterFlush { table[connection.index].pointee.flags.insert(.lingers) }
        beginClose(connection.index, .closedByUs, flush: afterFlush)
    }

    /// Handles the orderly end of a peer's input, which closes the connection unless its listener
    /// has `allowsHalfClose`.
    func endInput(_ index: Int32) {
        let record = table[index]
        guard record.pointee.flags.intersection([.announced, .closing, .outgoing]) == .announced,
            listeners[Int(record.pointee.listener)].allowsHalfClose
        else { return beginClose(index, .peerClosed, flush: true) }
        handler?.inputEnded(table.id(of: index))
    }

    /// Marks the connection as closing. With `flush`, queued output is still sent.
    func beginClose(_ index: Int32, _ reason: CloseReason, flush: Bool) {
        let record = table[index]
        if record.pointee.flags.contains(.closing) {
            // A socket failure aborts the flush of a connection that was closing gracefully.
            if !flush { record.pointee.flags.remove(.flushesFirst) }
            if !flush, record.pointee.flags.contains(.reported) { tearDown(index) }
            return
        }
        record.pointee.flags.insert(.closing)
        if flush { record.pointee.flags.insert(.flushesFirst) }
        closing.append((table.id(of: index), reason))
        if poller.isDeferring { endDeferral(index) }
    }

    /// Notifies the handler of each connection that is marked as closing, then closes the
    /// connection.
    func reportClosing() {
        while !closing.isEmpty {
            let ended = closing
            closing.removeAll(keepingCapacity: true)
            for (id, reason) in ended {
                guard let record = table.find(id) else { continue }
                if record.pointee.flags.contains(.announced) {
                    counters.closed += 1
                    handler?.closed(id, reason: reason)
                } else {
                    reportTurnedAway(id.index, reason)
                }
                record.pointee.flags.insert(.reported)
                record.pointee.slot = -1
                freePending(record)
                finishClose(id, record)
            }
        }
    }

    private func finishClose(
        _ id: ConnectionID, _ record: UnsafeMutablePointer<ConnectionRecord>
    ) {
        guard record.pointee.flags.contains(.flushesFirst) else { return tearDown(id.index) }
        appendStageTrailer(id.index)
        if record.pointee.outputCount == 0 { return outputFlushed(id.index) }
        setCloseDeadline(id, after: options.flushTime)
        if !record.pointee.flags.contains(.writeBlocked) { markDirty(record, id) }
    }

    private func setCloseDeadline(_ id: ConnectionID, after span: Duration) {
        let record = table[id.index]
        timers.cancel(record.pointee.deadline)
        record.pointee.deadline = timers.schedule(
            at: now + span, token: id.rawValue, kind: TimerKind.connection.rawValue)
    }

    /// Called when a closing connection has flushed its last byte.
    func outputFlushed(_ index: Int32) {
        let record = table[index]
        guard record.pointee.flags.contains(.lingers),
            !record.pointee.flags.contains(.peerEnded),
            apus_shutdown_write(record.pointee.descriptor) == 0
        else { return tearDown(index) }
        record.pointee.flags.insert(.lingering)
        let id = table.id(of: index)
        setCloseDeadline(id, after: options.lingerTime)
        // Read edges that arrived while the connection was closing have not been served yet.
        record.pointee.flags.insert(.readable)
        enlistReady(record, id)
    }

    /// Reads and discards input until the peer closes.
    func discardInput(_ index: Int32) {
        let record = table[index]
        guard !record.pointee.flags.contains(.tearing) else { return }
        let count = System.receive(record.pointee.descriptor, readBuffer, options.readSize)
        if count > 0 {
            let id = table.id(of: index)
            if let span = options.lingerRenewal { setCloseDeadline(id, after: span) }
            enlistReady(record, id)
        } else if Int32(-count) != System.again {
            tearDown(index)
        }
    }

    /// Handles the expiry of a connection's internal timer.
    func connectionDeadline(_ id: ConnectionID) {
        guard let record = table.find(id) else { return }
        record.pointee.deadline = .none
        if record.pointee.flags.contains(.reported) {
            tearDown(id.index)
        } else {
            beginClose(id.index, timeoutReason(id), flush: false)
        }
    }

    /// Frees the connection's resources.
    func tearDown(_ index: Int32) {
        let record = table[index]
        if record.pointee.flags.contains(.tearing) { return }
        record.pointee.flags.insert(.tearing)
        timers.cancel(record.pointee.deadline)
        freePending(record)
        endPipeline(index)
        freeOutput(index)
        // A connection that has moved to another loop has no descriptor.
        if table[index].pointee.descriptor >= 0 { System.close(table[index].pointee.descriptor) }
        if table[index].pointee.flags.contains(.admitted) {
            handler?.left(
                table.id(of: index), listener: Int(table[index].pointee.listener))
        }
        table.release(index)
    }

    /// Shuts the loop down. Reports every connection as closed and sends whatever output can be
    /// sent without waiting.
    package func shutDown() {
        closeListeners()
        for index in 0..<table.highWater where table[index].pointee.flags.contains(.live) {
            beginClose(index, .closedByUs, flush: true)
        }
        reportClosing()
        flushDirty()
        for index in 0..<table.highWater where table[index].pointee.flags.contains(.live) {
            tearDown(index)
        }
        if let write = state.pointee.pendingWrite.take() {
            write.submit(onKernelThread: false)
            while !write.collect() { write.wait(1_000_000_000) }
        }
        handler = nil
        closeDatagrams()
        poller.close()
    }
}
