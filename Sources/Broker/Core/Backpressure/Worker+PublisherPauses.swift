import Base
import Inbox
import KV
import Policy

/// Stops reading from publishers that send more than the node can handle, and resumes them later.
extension Worker {
    /// Sets the receive and send windows of a connection that has become live.
    func setWindows(_ settings: TenantSettings, _ session: UnsafeMutablePointer<Session>) {
        let isUnlimited = settings.receiveMaximum == 0
        session.pointee.agreed.receiveMaximum = UInt16(
            clamping: isUnlimited ? WorkerLimits.openPublishesMax : settings.receiveMaximum)
        if isUnlimited { session.pointee.windows.pausesAtLimit = true }
        setPacing(settings, session)
    }

    /// Decides whether deliveries to the client are paced. A client that sets Receive Maximum is
    /// not paced: it gets that many messages at once. Neither is a member of a shared group,
    /// because messages that do not fit its window go to other members.
    func setPacing(_ settings: TenantSettings, _ session: UnsafeMutablePointer<Session>) {
        let isPaced =
            session.pointee.agreed.clientReceiveMaximum == .max
            && session.pointee.cold?.share == nil
        session.pointee.windows.pacer.messagesMin =
            isPaced ? UInt16(clamping: settings.sendWindowMin) : .max
    }

    // MARK: The window of in-flight publishes

    /// The number of unacknowledged publishes that the client may have in flight.
    @inline(__always)
    func receiveLimit(_ session: UnsafeMutablePointer<Session>) -> Int {
        Int(
            session.pointee.flags.contains(.readsAhead)
                ? .max : session.pointee.agreed.receiveMaximum)
    }

    /// Stops reading from a client until one of its publishes has been acknowledged.
    ///
    /// If the client also subscribes, the acknowledgements that it sends are queued behind its
    /// unread publishes. Two such clients could deadlock, so `resumeBlockedSubscribers` resumes
    /// reading from them.
    func pauseAtWindow(_ session: UnsafeMutablePointer<Session>, _ index: Int32) {
        pauseInput(session, for: .openPublishes)
        guard session.pointee.windows.isStored || session.pointee.filters.count > 0,
            backpressure.pausedSubscriberSet.insert(ref(session, index)).inserted
        else { return }
        if backpressure.pausedSubscribers.isEmpty { scheduleReadAhead() }
        backpressure.pausedSubscribers.append(ref(session, index))
    }

    private func scheduleReadAhead() {
        _ = timers.schedule(
            at: now + WorkerLimits.readAheadAfter, token: 0, kind: TimerKind.readAhead.rawValue)
    }

    /// Resumes reading from paused clients whose own queue may be delaying other publishers. Any
    /// other client stays paused, because its further publishes would only overload their
    /// subscribers.
    func resumeBlockedSubscribers() {
        var paused: [SessionRef] = []
        var queried: [SessionRef] = []
        for ref in backpressure.pausedSubscribers {
            guard let session = find(ref), isPausedAtWindow(session) else { continue }
            let waited = now - session.pointee.lastReceived
            if session.pointee.windows.openCount == 0 || waited < WorkerLimits.readAheadAfter {
                paused.append(ref)
            } else if mayDelayPublishers(session, waited: waited) {
                readAhead(session, ref.index)
            } else if session.pointee.windows.isStored,
                queried.count < WorkerLimits.ownQueueQueriesMax
            {
                queryProgress(sessionName(session), .ownQueueProgress(ref))
                queried.append(ref)
            } else {
                paused.append(ref)
            }
        }
        paused += queried
        backpressure.pausedSubscribers = paused
        backpressure.pausedSubscriberSet = Set(paused)
        if !paused.isEmpty { scheduleReadAhead() }
    }

    private func isPausedAtWindow(_ session: UnsafeMutablePointer<Session>) -> Bool {
        session.pointee.pause.isFor(.openPublishes) && !session.pointee.flags.contains(.readsAhead)
            && session.pointee.windows.inbound.waitingCount >= receiveLimit(session)
    }

    /// Whether the client's queue may be delaying publishers. Publishers can still be waiting for a
    /// persistent session's queue after it is no longer congested, so such a client is always
    /// resumed after half of the slow-consumer timeout.
    private func mayDelayPublishers(_ session: UnsafeMutablePointer<Session>, waited: Duration)
        -> Bool
    {
        if session.pointee.flags.contains(.delaysPublishers) || session.pointee.cold?.share != nil {
            return true
        }
        let timeout = tenants[session.pointee.tenant].pointee.settings.slowConsumerTimeoutSeconds
        return session.pointee.windows.isStored && waited >= .milliseconds(timeout * 500)
    }

    func ownQueueAnswered(
        _ progress: QueueProgress?, _ session: UnsafeMutablePointer<Session>, _ index: Int32
    ) {
        if progress?.state == .congested, isPausedAtWindow(session) { readAhead(session, index) }
    }

    /// Raises a client's window to the whole packet ID space. A client cannot have more publishes
    /// in flight than that, so everything that it has sent can then be read.
    private func readAhead(_ session: UnsafeMutablePointer<Session>, _ index: Int32) {
        session.pointee.flags.insert(.readsAhead)
        resumeInput(session, from: .openPublishes)
    }

    // MARK: Congested ranges

    /// Called after the publisher currently being read has proposed a message. Pauses the publisher
    /// if the range's pending commands have reached half of their limit, so that no publish has to
    /// be rejected.
    func pauseIfRangeCongested(_ batch: InsertBatches.Batch) {
        guard let reading = input.reading,
            !InboxKeys.withRoutingKey(batch.bucket, { client.hasRoom(.inbox, key: $0) }),
            beginYield(sessions[pointer: reading])
        else { return }
        let publisher = ref(sessions[pointer: reading], reading)
        if let known = backpressure.congestedRanges.firstIndex(where: { $0.range == batch.range }) {
            backpressure.congestedRanges[known].publishers.append(publisher)
        } else {
            backpressure.congestedRanges.append(
                CongestedRange(
                    range: batch.range, key: InboxKeys.bucketStart(batch.bucket),
                    publishers: [publisher]))
        }
    }

    /// Whether any range for which publishers were paused has room again.
    var hasRangeWithRoomAgain: Bool {
        backpressure.congestedRanges.contains { client.hasRoom(.inbox, key: $0.key) }
    }

    /// For each range that has room again, schedules the longest-waiting publishers to resume in
    /// the next turn.
    func resumePublishersWithRoom() {
        for index in backpressure.congestedRanges.indices
        where client.hasRoom(.inbox, key: backpressure.congestedRanges[index].key) {
            let first = backpressure.congestedRanges[index].publishers.prefix(
                WorkerLimits.resumedPerTurn)
            for publisher in first { input.waitForTurn(publisher) }
            backpressure.congestedRanges[index].publishers.removeFirst(first.count)
        }
        backpressure.congestedRanges.removeAll { $0.publishers.isEmpty }
    }
}
