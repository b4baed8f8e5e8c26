extension RaftNode {
    /// Requests a read index: an index from which the state machine can serve a linearizable read.
    /// The result is a `ReadState` with the same `context`. It may never arrive, for example if the
    /// leader changes, so the caller must retry.
    package mutating func read(_ context: UInt64) {
        wake(involvingLearners: false)
        var message = RaftMessage(.readIndex, to: .none, from: id)
        message.hint = context
        _ = step(message)
    }

    /// Handles a read request on the leader.
    mutating func read(_ message: RaftMessage) {
        if table.configuration.isSingleton {
            respond(readOf(message))
        } else if log.termOrZero(at: log.committed) != term {
            // Until it commits an entry of its own term, the leader may not know what earlier
            // leaders committed.
            deferredReads.append(message)
        } else {
            startRead(message)
        }
    }

    private func readOf(_ message: RaftMessage) -> ReadQueue.Read {
        ReadQueue.Read(from: message.from, context: message.hint, index: log.committed)
    }

    private mutating func startRead(_ message: RaftMessage) {
        if options.readMode == .lease, isLeaseProven {
            respond(readOf(message))
            return
        }
        reads.append(readOf(message))
        if let own = table.position(of: id) { table.members[own].confirmedRead = reads.newest }
        // Only voters confirm a read, so the learners of a quiescent group can sleep on.
        broadcastHeartbeat(toLearners: !options.isQuiescenceAllowed)
    }

    /// Starts the deferred reads, once the first entry of the term is committed.
    mutating func startDeferredReads() {
        if deferredReads.isEmpty { return }
        let messages = deferredReads
        deferredReads = []
        for message in messages { startRead(message) }
    }

    mutating func respondToConfirmedReads() {
        for read in reads.removeConfirmed(upTo: table.confirmedRead()) { respond(read) }
    }

    private mutating func respond(_ read: ReadQueue.Read) {
        if read.from == id {
            readStates.append(ReadState(index: read.index, context: read.context))
            return
        }
        var message = RaftMessage(.readIndexResponse, to: read.from, index: read.index)
        message.hint = read.context
        send(message)
    }
}
