import Base

/// The processing stage between a connection's socket and its handler.
///
/// ```
///   socket -> raw bytes -> ingest: by stage -> handler.received
///   socket <- raw bytes <- seal:   by stage <- append, claimOutput
/// ```
/// The listener determines the stage in which its connections start. When a stage completes, the
/// connection moves to the next one. At the last stage it is announced to the handler. Each stage
/// keeps its state in its own arena, indexed by the record's `stageSlot`. A stage consists of one
/// case here and one branch in each function below. The rest of the loop is unaware of stages.
enum PipelineStage: UInt8 {
    /// An outgoing connection is waiting for the result of `connect`.
    case connecting
    /// Bytes pass through unchanged.
    case open
    /// The connection is waiting for a PROXY header.
    case proxy
    /// The TLS handshake is in progress.
    case handshake
    /// Bytes are encrypted with TLS.
    case sealed
}

/// An incoming connection that has not been announced to the handler yet.
struct Arrival {
    /// Replaced by the address in the PROXY header, once that has been read.
    var peer: PeerAddress
    var local: PeerAddress
    /// When the socket was accepted, plus the time that its TLS handshake waited to start.
    var takenAt: Instant
    /// See `EventLoop.proxiedCommonName`.
    var proxiedCommonName: String?
}

/// The parts of an `Arrival` that the handler may query during `accepted`.
struct Acceptance {
    var takenAt: Instant
    var proxiedCommonName: String?
}

extension EventLoop {
    /// Starts the first stage of a newly accepted connection.
    func beginPipeline(_ index: Int32, peer: PeerAddress, local: PeerAddress) {
        let stage = table[index].pointee.stage
        state.pointee.acceptance = Acceptance(takenAt: now)
        let number = Int(table[index].pointee.listener)
        let knowsPeer = stage != .proxy || listeners[number].admitsBeforeProxyHeader
        if knowsPeer, !admitted(index, peer: peer) { return }
        if stage == .open { return announce(index, peer: peer, local: local) }
        let arrival = Arrival(peer: peer, local: local, takenAt: now)
        table[index].pointee.deadline = timers.schedule(
            at: now + (listeners[number].handshakeTime ?? options.handshakeTime),
            token: table.id(of: index).rawValue,
            kind: TimerKind.connection.rawValue)
        switch stage {
        case .open, .connecting: break
        case .proxy: beginProxy(index, arrival)
        case .handshake, .sealed: beginHandshake(index, arrivals.insert(arrival))
        }
    }

    /// Asks the handler whether to admit the connection, and closes the connection if not.
    func admitted(_ index: Int32, peer: PeerAddress) -> Bool {
        let listener = Int(table[index].pointee.listener)
        if handler?.arrived(table.id(of: index), listener: listener, peer: peer) ?? true {
            table[index].pointee.flags.insert(.admitted)
            return true
        }
        counters.refused += 1
        table[index].pointee.stage = .open
        beginClose(index, .closedByUs, flush: false)
        return false
    }

    /// Processes raw bytes from the socket, preceded by any buffered input. Returns the number of
    /// bytes consumed.
    func ingest(_ index: Int32, _ bytes: UnsafeMutableRawBufferPointer) -> Int {
        switch table[index].pointee.stage {
        case .open: return present(index, bytes)
        case .connecting: return bytes.count
        case .proxy: return ingestProxy(index, bytes)
        case .handshake, .sealed: return ingestSealed(index, bytes)
        }
    }

    /// Whether the stage has received the peer's end of stream (TLS close_notify), which the socket
    /// itself may not report.
    func hasReceivedStageEOF(_ record: UnsafeMutablePointer<ConnectionRecord>) -> Bool {
        switch record.pointee.stage {
        case .connecting, .open, .proxy, .handshake: false
        case .sealed: tls.hasEnded(record.pointee.stageSlot)
        }
    }

    /// The maximum number of unconsumed raw bytes that the connection may buffer.
    func bufferedInputMax(_ record: UnsafeMutablePointer<ConnectionRecord>) -> Int {
        let limit = Int(record.pointee.inputLimit)
        switch record.pointee.stage {
        case .open, .connecting: return limit
        case .proxy, .handshake, .sealed:
            return PlainWindow.keptBytesMax(plain: limit, raw: TLSEngine.recordBytesMax)
        }
    }

    /// Called before a connection's output chain is sent. A stage that transforms output replaces
    /// the bytes that it has not processed yet, or at least the first of them. Returns false if
    /// that fails, which closes the connection.
    func seal(_ index: Int32) -> Bool {
        switch table[index].pointee.stage {
        case .connecting, .open, .proxy, .handshake: true
        case .sealed: sealOutput(index)
        }
    }

    /// Called when a closing connection is about to flush its output. The stage appends its closing
    /// message (TLS close_notify).
    func appendStageTrailer(_ index: Int32) {
        switch table[index].pointee.stage {
        case .connecting, .open, .proxy, .handshake: break
        case .sealed: sendCloseNotify(index)
        }
    }

    /// Frees the stage's state when the connection is released.
    func endPipeline(_ index: Int32) {
        if let arrival = arrivalSlot(of: index) { arrivals.remove(arrival) }
        switch table[index].pointee.stage {
        case .open, .proxy: break
        case .connecting:
            let pendingTLSConnect = table[index].pointee.stageSlot
            if pendingTLSConnect >= 0 { pendingTLSConnects.remove(pendingTLSConnect) }
        case .handshake, .sealed: endSession(index)
        }
        table[index].pointee.stage = .open
        table[index].pointee.stageSlot = -1
    }

    /// Notifies the handler of a connection that has reached the last stage.
    func announce(_ index: Int32, peer: PeerAddress, local: PeerAddress) {
        table[index].pointee.flags.insert(.announced)
        counters.accepted += 1
        handler?.accepted(
            table.id(of: index), listener: Int(table[index].pointee.listener), peer: peer,
            local: local)
    }

    /// Announces a connection that has completed its PROXY and TLS stages.
    func announce(_ index: Int32, arrival slot: Int32) {
        timers.cancel(table[index].pointee.deadline)
        table[index].pointee.deadline = .none
        let arrival = arrivals.remove(slot)
        state.pointee.acceptance = Acceptance(
            takenAt: arrival.takenAt, proxiedCommonName: arrival.proxiedCommonName)
        announce(index, peer: arrival.peer, local: arrival.local)
    }

    /// Notifies the handler of a connection that closed before it was announced.
    func reportTurnedAway(_ index: Int32, _ reason: CloseReason) {
        if table[index].pointee.flags.contains(.outgoing) {
            return reportConnectFailed(index, reason)
        }
        guard let slot = arrivalSlot(of: index) else { return }
        handler?.turnedAway(
            listener: Int(table[index].pointee.listener),
            peer: arrivals[pointer: slot].pointee.peer, reason: reason)
    }

    private func arrivalSlot(of index: Int32) -> Int32? {
        let record = table[index]
        guard record.pointee.stageSlot >= 0 else { return nil }
        switch record.pointee.stage {
        case .connecting, .open: return nil
        case .proxy: return record.pointee.stageSlot
        case .handshake, .sealed:
            let arrival = tls.arrival(record.pointee.stageSlot)
            return arrival >= 0 ? arrival : nil
        }
    }

    /// Passes bytes to the handler and asserts that the consumed count it returns is in range.
    func present(_ index: Int32, _ bytes: UnsafeMutableRawBufferPointer) -> Int {
        guard let handler else { return bytes.count }
        state.pointee.deliveringIndex = index
        let consumed = handler.received(table.id(of: index), bytes: bytes)
        state.pointee.deliveringIndex = -1
        invariant(
            consumed >= 0 && consumed <= bytes.count,
            "handler consumed \(consumed) of \(bytes.count) bytes")
        return consumed
    }
}
