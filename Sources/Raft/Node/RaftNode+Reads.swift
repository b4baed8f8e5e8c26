extension RaftNode {
    /// Asks for an index from which the state machine may answer a read linearizably. The answer
    /// comes as a `ReadState` with the reader's number. It may never come, for instance if the
    /// leader changes: ask again.
    package mutating func read(_ context: UInt64) {
        wake()
        var message = RaftMessage(.readIndex, to: .none, from: id)
        message.hint = context
        _ = step(message)
    }

    /// The leader's part.
    mutating func read(_ message: RaftMessage) {
        if table.configuration.isSingleton {
            respond(readOf(message))
        } else if log.termOrZero(at: log.committed) != term {
            // What an older leader has committed may not be known yet.
            earlyReads.append(message)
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
        broadcastHeartbeat()
    }

    /// The first entry of the term is committed.
    mutating func startEarlyReads() {
        if earlyReads.isEmpty { return }
        let messages = earlyReads
        earlyReads = []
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
