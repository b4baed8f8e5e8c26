import Base
import Inbox
import KV
import MQTT
import Policy
import Retain

/// Skips the messages that would take a new subscriber's retained value back.
///
/// ```
///   [5 replayed] [4 live]    4 is skipped if it precedes the only subscription of its topic
///   [5 live] [4 replayed]    4 is skipped; a later connection has to ask the store
/// ```
extension Deliverer {
    /// Returns the start of a subscription that began after this live message was published, and
    /// whose replay has found a newer one.
    private func laterSubscription(than message: borrowing Message, _ session: SessionHandle)
        -> SubscriptionStart?
    {
        guard !replayedVersions.isEmpty,
            let start = replayedVersions.newer(
                than: message.retainVersion, replayKey(message, session)),
            message.publishedAt < start.time,
            // A stream's history is old too, and looks like live messages.
            !services.callUp({ $0.readsStreams(session) })
        else { return nil }
        return start
    }

    /// Judges a live message for a clean session.
    func isOutdated(_ message: borrowing Message, _ session: SessionHandle) -> Bool {
        guard let start = laterSubscription(than: message, session) else { return false }
        let own = session.pointee.filters.array.compactMap { slot in
            services.filters.filter(slot: slot).map { [UInt8]($0.filter) }
        }
        return start.isAlone(among: own, for: [UInt8](message.topicName), services.hash)
    }

    // MARK: Persistent sessions

    /// Makes a pushed retained message wait if it may be outdated. Returns whether it did.
    @inline(never)
    func holdsForCheck(_ entry: PushedEntry, _ stored: StoredState, _ session: SessionHandle)
        -> Bool
    {
        guard entry.sequence != 0 || !stored.isWaitingFull else { return false }
        let message = Message(record: entry.record, tenant: session.pointee.tenant)
        guard let check = makeCheck(of: entry, message, stored, session) else { return false }
        if check.verdict == .pending, !sendQuery(for: check, session) { return false }
        let record = HeldRecord(services.share(entry.record, session.pointee.tenant).block)
        let isLarge = entry.record.count >= WorkerLimits.sharedPayloadMin
        let download = isLarge ? makeDownload(entry, record.block, session) : nil
        withExtendedLifetime(record) {
            stored.wait(WaitingPush(entry, download == nil ? record : nil, download, check: check))
        }
        sendWaiting(stored, session)
        return true
    }

    private func makeCheck(
        of entry: PushedEntry, _ message: borrowing Message, _ stored: StoredState,
        _ session: SessionHandle
    ) -> RetainedCheck? {
        let copied = MessageRecord.copiedVersion(of: entry.record)
        if entry.flags.isRedelivery { return checkRedelivery(message, copied: copied, session) }
        let isInherited = entry.sequence != 0 && entry.sequence < stored.firstLive
        if copied != 0 {
            // `ReplayedCopies` judges the copies that this connection has made.
            if !isInherited, stored.replayed.contains(services.hash.hash(message.topicName)) {
                return nil
            }
            return RetainedCheck(.replayedCopy(version: copied), message, session.ref)
        }
        guard message.retainVersion != 0, !isInherited,
            let start = laterSubscription(than: message, session)
        else { return nil }
        return RetainedCheck(.live(start), message, session.ref)
    }

    /// A copy that was sent must be sent again, even if it has been replaced [MQTT-4.4.0-1]. One
    /// that is behind a newer message was never sent.
    private func checkRedelivery(
        _ message: borrowing Message, copied: UInt64, _ session: SessionHandle
    ) -> RetainedCheck? {
        // The complement keeps these entries apart from those of replays.
        let key = ~replayKey(message, session)
        if message.retainVersion != 0 {
            replayedVersions.note(key, version: message.retainVersion, qos: 0, now: services.now)
        }
        guard copied != 0, replayedVersions.newer(than: copied, key) != nil else { return nil }
        let check = RetainedCheck(.replayedCopy(version: copied), message, session.ref)
        check.verdict = .skip
        return check
    }

    private func sendQuery(for check: RetainedCheck, _ session: SessionHandle) -> Bool {
        guard client.canRetryQuery else { return false }
        let name = services.sessionName(session)
        let handle: ResponseHandler = { [self] in
            retainedChecked(check, $1, isDone: $0.status == .done)
        }
        let query: InboxQuery
        switch check.subject {
        case .replayedCopy:
            var match = ByteWriter(capacity: 64)
            RetainQuery.writeMatch(
                tenant: name.tenant, filter: check.topic, messagesMax: 1, into: &match)
            // The header is enough, so the record is not fetched.
            RetainQuery.allowAttachment(&match)
            let key = RetainKeys.routingKey(tenant: name.tenant, topic: check.topic)
            return services.sendQuery(.retain, key, match.array, then: handle)
        case .replacedCopy: query = .droppedRetained(name)
        case .live: query = .subscriptions(name, skip: 0)
        }
        return services.sendQuery(.inbox, InboxKeys.routingKey(name), query.encoded, then: handle)
    }

    private func retainedChecked(_ check: RetainedCheck, _ result: RawSpan, isDone: Bool) {
        check.verdict = isDone ? judge(check, result) : .send
        services.withSession(check.session) { session in
            if check.verdict == .pending {
                check.subject = .replacedCopy
                if sendQuery(for: check, session) { return }
                check.verdict = .send
            }
            services.callUp { $0.sendQueued(session) }
        }
    }

    /// Returns `pending` for a copy that has been replaced, which needs a second query.
    private func judge(_ check: RetainedCheck, _ result: RawSpan) -> RetainedCheck.Verdict {
        switch check.subject {
        case .replayedCopy(let version):
            guard let page = RetainResponse(result), !page.hasMore, !page.isBusy else {
                return .send
            }
            // A topic that was cleared has no item.
            guard let item = page.items.first else {
                return page.lastVersion > version ? .skip : .send
            }
            // The queue may lack a replacement with QoS 0, and the client would get no value.
            let isQueueable = result.withUnsafeBytes {
                MessageRecord.isAboveQoS0(UnsafeRawBufferPointer(rebasing: $0[item.record.range]))
            }
            return item.version > version && isQueueable ? .pending : .send
        case .replacedCopy:
            return InboxQuery.decodeDroppedRetained(result.array) == false ? .skip : .send
        case .live(let start):
            guard let page = SubscriptionsResponse.decode(result.array), !page.hasMore,
                start.isAlone(
                    among: page.subscriptions.map(\.filter), for: check.topic, services.hash)
            else { return .send }
            return .skip
        }
    }

    /// Completes the first waiting entry without sending it.
    func skipOutdated(_ entry: WaitingPush, _ stored: StoredState, _ session: SessionHandle) {
        stored.removeFirstWaiting()
        entry.download?.cancel()
        if case .live? = entry.check?.subject, entry.sequence != 0 {
            stored.depthEstimate.add(entry.size)
        }
        stored.sentThrough = max(stored.sentThrough, entry.sequence)
        finishStored(entry.sequence, size: entry.size, session)
    }

    /// Whether a live message has already been sent in a replay, or is outdated by one. A message
    /// that arrives while the client is subscribing is recorded, because the replay may find it.
    func wasReplayed(_ message: borrowing Message, _ qos: QoS, _ session: SessionHandle) -> Bool {
        let flags = session.pointee.flags
        let isSubscribing = flags.contains(.replays) || session.pointee.pause.isFor(.busy)
        guard isSubscribing || !replayedVersions.isEmpty else { return false }
        if !session.pointee.windows.isStored, isOutdated(message, session) { return true }
        let isKnown = replayedVersions.recordLive(
            replayKey(message, session), version: message.retainVersion, qos: qos.rawValue,
            now: services.now)
        if isKnown { return true }
        // Do not record the message for a slow client, which may not be sent it.
        if isSubscribing, !flags.contains(.outputFull) {
            let note = LiveRetainedVersion(version: message.retainVersion, qos: qos.rawValue)
            services.replays.recordLive(
                note, topicHash: services.hash.hash(message.topicName), session)
        }
        return false
    }

    func replayKey(_ message: borrowing Message, _ session: SessionHandle) -> UInt64 {
        replayKey(services.hash.hash(message.topicName), session)
    }

    func replayKey(_ topic: UInt64, _ session: SessionHandle) -> UInt64 {
        topic
            &+ UInt64(session.pointee.generation) &* 0xD6E8_FEB8_6659_FD93
    }

    /// Records that a replay has sent a message whose live copy may still arrive.
    func recordReplayed(
        _ message: borrowing Message, version: UInt64, _ qos: QoS, start: SubscriptionStart,
        _ session: SessionHandle
    ) {
        replayedVersions.note(
            replayKey(message, session), version: version, qos: qos.rawValue, start: start,
            now: services.now)
    }

    /// Called if a replayed message was not stored. Its live copy is then no duplicate.
    func forgetReplayed(topicHash: UInt64, _ session: SessionHandle) {
        replayedVersions.forget(replayKey(topicHash, session))
    }
}
