import Base
import CLinux

/// Moves accepted connections from a worker to the cluster loop, which shares no listener with the
/// workers. The peer notices nothing.
extension EventLoop {
    /// Stops reading an accepted connection, and moves it once its output is sent. This loop's
    /// handler then gets `closed`. The cluster loop's handler gets `accepted`, followed by the
    /// input that was not consumed here. All moved connections must come from one listener.
    package func moveToClusterLoop(_ connection: ConnectionID) {
        invariant(options.hasClusterLoop, "there is no cluster loop to move a connection to")
        pauseReading(connection)
        state.pointee.moves.leaving.append(connection)
    }

    func sendLeavingConnections() {
        for id in exchange(&state.pointee.moves.leaving, with: []) {
            deferInput(id, false)
            guard let record = table.find(id), !record.pointee.flags.contains(.closing) else {
                continue
            }
            guard record.pointee.outputCount == 0 else {
                state.pointee.moves.leaving.append(id)
                continue
            }
            fabric.handles[options.workers].post(detach(record))
            beginClose(id.index, .closedByUs, flush: false)
        }
    }

    /// Leaves a record without a socket, which is closed like any other.
    private func detach(_ record: UnsafeMutablePointer<ConnectionRecord>) -> MovingConnection {
        let input = UnsafeRawBufferPointer(
            start: record.pointee.pending.map { $0 + Int(record.pointee.pendingStart) },
            count: Int(record.pointee.pendingCount))
        let moving = MovingConnection(
            descriptor: record.pointee.descriptor, input: Array(input),
            listener: listeners[Int(record.pointee.listener)])
        if record.pointee.stage == .sealed { moving.session = tls.detach(record.pointee.stageSlot) }
        poller.unwatch(record.pointee.descriptor)
        record.pointee.stage = .open
        record.pointee.stageSlot = -1
        record.pointee.descriptor = -1
        return moving
    }

    func adopt(_ moving: MovingConnection) {
        var peer = sockaddr_storage()
        var size: UInt32 = 0
        guard let descriptor = moving.descriptor, apus_peer_address(descriptor, &peer, &size) >= 0
        else { return }
        moving.descriptor = nil
        let number =
            state.pointee.moves.adoptingListener ?? addAdoptingListener(like: moving.listener)
        guard let index = register(descriptor, listener: number) else { return }
        let record = table[index]
        record.pointee.stage = moving.session == nil ? .open : .sealed
        if let session = moving.session.take() { record.pointee.stageSlot = tls.attach(session) }
        state.pointee.acceptance = Acceptance(takenAt: now)
        announce(index, peer: PeerAddress(peer), local: moving.listener.address)
        moving.input.withUnsafeBytes { keep(index, $0) }
        record.pointee.flags.insert(.needsRedelivery)
        enlistReady(record, table.id(of: index))
    }

    private func addAdoptingListener(like original: Listener) -> Int {
        var listener = original
        listener.descriptor = -1
        listeners.append(listener)
        state.pointee.moves.adoptingListener = listeners.count - 1
        return listeners.count - 1
    }
}
