import Base

extension RaftNode {
    /// Whether `ready` would return any work.
    package var hasReady: Bool {
        !messages.isEmpty || !messagesAfterAppend.isEmpty || log.unstable.hasNextEntries
            || log.hasNextCommitted(fromUnstable: appliesUnstable) || hardState != lastHardState
            || softState != lastSoftState || log.unstable.hasNextSnapshot || !readStates.isEmpty
    }

    /// Whether entries may be handed out to be applied before they are known to be on this
    /// replica's disk. This is allowed only with synchronous storage, where the shell writes them
    /// first.
    private var appliesUnstable: Bool { !options.hasAsynchronousStorage }

    /// Lets committed entries be applied that a quorum has stored, but this replica has not. After
    /// a crash, the state machine may then be ahead of the log.
    package mutating func applyUnstable(while isAllowed: (RaftEntry) -> Bool) {
        log.applyUnstable(while: isAllowed)
    }

    /// The last index up to which the stored log agrees with this node's.
    package var stableIndex: UInt64 { log.unstable.offset - 1 }

    /// Takes all pending work.
    package mutating func ready() -> Ready {
        var ready = Ready()
        takeReady(into: &ready)
        return ready
    }

    /// Takes all pending work into a batch that the caller reuses.
    package mutating func takeReady(into ready: inout Ready) {
        invariant(completions.isEmpty, "ready() called again before advance()")
        ready.entries = log.unstable.nextEntries()
        ready.committedEntries = log.nextCommitted(fromUnstable: appliesUnstable)
        ready.snapshot = log.unstable.nextSnapshot()
        takeStates(into: &ready)
        ready.messages.removeAll(keepingCapacity: true)
        swap(&ready.messages, &messages)
        if options.hasAsynchronousStorage {
            addStorageWork(to: &ready)
        } else {
            addMessagesAfterAppend(to: &ready)
        }
        messagesAfterAppend.removeAll(keepingCapacity: true)
        log.acceptUnstable()
        log.accept(applying: ready.committedEntries, fromUnstable: appliesUnstable)
    }

    private mutating func takeStates(into ready: inout Ready) {
        let soft = softState
        let hard = hardState
        ready.softState = soft == lastSoftState ? nil : soft
        ready.hardState = hard == lastHardState ? nil : hard
        ready.mustSync =
            !ready.entries.isEmpty || hard.term != lastHardState.term
            || hard.vote != lastHardState.vote
        lastSoftState = soft
        lastHardState = hard
        swap(&ready.readStates, &readStates)
        if !readStates.isEmpty { readStates = [] }
    }

    /// Handles synchronous storage. The batch is persisted before its messages are sent, so
    /// `messagesAfterAppend` can be sent with them. Those addressed to this replica are delivered
    /// in `advance`.
    private mutating func addMessagesAfterAppend(to ready: inout Ready) {
        for promise in messagesAfterAppend {
            if promise.to == id {
                completions.append(promise)
            } else {
                ready.messages.append(promise)
            }
        }
        if let response = appendResponse(to: ready) { completions.append(response) }
        if !ready.committedEntries.isEmpty {
            completions.append(applyResponse(ready.committedEntries))
        }
    }

    private mutating func addStorageWork(to ready: inout Ready) {
        if !ready.entries.isEmpty || ready.hardState != nil || ready.hasSnapshot
            || !messagesAfterAppend.isEmpty
        {
            var work = StorageWork(hardState: ready.hardState)
            if ready.hasSnapshot { work.snapshot = ready.snapshot }
            swap(&work.responses, &messagesAfterAppend)
            // This response goes after the promises, so that the leader counts its own copy while
            // the new entries are still in the unstable log, where their terms are cheap to look
            // up.
            if let response = appendResponse(to: ready) { work.responses.append(response) }
            var message = RaftMessage(
                .storageAppend, to: .appendThread, from: id, entries: ready.entries)
            message.work = work
            ready.messages.append(message)
        }
        if !ready.committedEntries.isEmpty {
            var message = RaftMessage(
                .storageApply, to: .applyThread, from: id, entries: ready.committedEntries)
            message.work = StorageWork(responses: [applyResponse(ready.committedEntries)])
            ready.messages.append(message)
        }
    }

    /// Builds the response that confirms that the log is on disk up to its current end.
    ///
    /// There is an ABA problem: entries may be replaced while they are being written, and then
    /// replaced with the original entries again by a write that is still in flight. The response
    /// therefore carries the term, and a response from an older term is ignored. To ensure that the
    /// last entries are still released, every write includes such a response while there are
    /// unstable entries, and each new term causes a write.
    private func appendResponse(to ready: Ready) -> RaftMessage? {
        let hasUnstable = !log.unstable.entries.isEmpty
        if !hasUnstable && !ready.hasSnapshot { return nil }
        var message = RaftMessage(.storageAppendResponse, to: id, from: .appendThread, term: term)
        if hasUnstable {
            message.index = log.last.index
            message.logTerm = log.last.term
        }
        if ready.hasSnapshot { message.snapshot = ready.snapshot }
        return message
    }

    private func applyResponse(_ entries: [RaftEntry]) -> RaftMessage {
        RaftMessage(.storageApplyResponse, to: id, from: .applyThread, entries: entries)
    }

    /// Reports that the last batch has been persisted, sent and applied. Must not be called with
    /// asynchronous storage.
    package mutating func advance() {
        invariant(!options.hasAsynchronousStorage, "advance() called with asynchronous storage")
        // Any completions that result from stepping these messages belong to the next batch.
        var done: [RaftMessage] = []
        swap(&done, &completions)
        for message in done { _ = step(message) }
        done.removeAll(keepingCapacity: true)
        completions = done
    }
}
