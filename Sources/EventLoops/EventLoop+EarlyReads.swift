import Base

/// Reads the connections that `EarlyReads` lists.
///
/// An early read leaves the poller's state alone: the kernel still reports the rest of the input,
/// and its end.
extension EventLoop {
    /// Has a connection read early for a while, if the loop is behind. This is for input that does
    /// not follow output; otherwise see `LoopHandler.awaitsResponse`.
    package func expectInput(from connection: ConnectionID) {
        if state.pointee.early.isActive(at: now) { state.pointee.early.add(connection, now: now) }
    }

    /// Lists the connections whose response to this turn's output is urgent.
    @inline(never)
    func expectResponses() {
        state.pointee.early.endOutputReview()
        for position in 0..<dirty.count {
            let id = dirty[position]
            guard let record = findOpen(id),
                record.pointee.outputCount >= EarlyReads.outputBytesMin,
                handler?.awaitsResponse(from: id) == true
            else { continue }
            state.pointee.early.add(id, now: now)
        }
    }

    /// Called after the events of a turn that is behind.
    @inline(never)
    func readEarly() {
        for _ in 0..<state.pointee.early.beginRound(at: now) {
            readOnce(state.pointee.early.next(at: now))
        }
    }

    private func readOnce(_ id: ConnectionID) {
        let exempt: ConnectionFlags = [.paused, .needsRedelivery, .ready, .busy, .peerEnded]
        guard let record = findOpen(id), record.pointee.flags.isDisjoint(with: exempt),
            record.pointee.largePacketSize == 0
        else { return }
        let share = isReadEveryTurn(record) ? options.readSize : EarlyReads.clientBytesMax
        let room = roomForRead(record, share: share)
        let count = System.receive(
            record.pointee.descriptor, room.baseAddress.unsafelyUnwrapped, room.count)
        if count > 0 {
            deliverRead(id.index, count)
        } else if count < 0, Int32(-count) != System.again {
            // A socket returns its error only once. The poller will find an EOF.
            recordSocketFailure(id.index, Int32(-count))
        }
    }
}
