import Base

extension RaftNode {
    /// Whether `ready` would say anything.
    package var hasReady: Bool {
        !messages.isEmpty || !promises.isEmpty || log.unstable.hasNextEntries
            || log.hasNextCommitted(fromUnstable: appliesUnstable) || hardState != lastHardState
            || softState != lastSoftState || log.unstable.hasNextSnapshot || !readStates.isEmpty
    }

    /// Entries may be applied before they are known to be on this replica's disk only if the shell
    /// writes them first.
    private var appliesUnstable: Bool { !options.hasAsynchronousStorage }

    /// Takes everything that is to be done.
    package mutating func ready() -> Ready {
        var ready = Ready()
        takeReady(into: &ready)
        return ready
    }

    /// Takes everything that is to be done into a batch that is used again and again.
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
            addPromises(to: &ready)
        }
        promises.removeAll(keepingCapacity: true)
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
        ready.readStates = readStates
        if !readStates.isEmpty { readStates = [] }
    }

    /// Synchronous storage: the batch is persisted before its messages go, so promises may go with
    /// them, and this replica hears its own in `advance`.
    private mutating func addPromises(to ready: inout Ready) {
        for promise in promises {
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
            || !promises.isEmpty
        {
            var work = StorageWork(hardState: ready.hardState)
            if ready.hasSnapshot { work.snapshot = ready.snapshot }
            swap(&work.responses, &promises)
            // Behind the promises: the leader counts its own copy while the new entries are still
            // here, where their terms are found at once.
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

    /// Says that the log is on disk up to its present end.
    ///
    /// Entries may be replaced while they are written, and replaced by the same ones again, by a
    /// write that is still on its way. The response therefore carries the term, and one of an older
    /// term does not count. So that the last entries are released all the same, every write while
    /// there are unstable entries has such a response: each new term brings one.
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

    /// The last batch is persisted, sent and applied. Not with asynchronous storage.
    package mutating func advance() {
        invariant(!options.hasAsynchronousStorage, "advance() called with asynchronous storage")
        // What these bring about may leave completions for the next batch, not for this one.
        var done: [RaftMessage] = []
        swap(&done, &completions)
        for message in done { _ = step(message) }
        done.removeAll(keepingCapacity: true)
        completions = done
    }
}
