import Base
import Inbox
import MQTT
import Policy

/// Delivers a page: directly to a clean session, and through its queue to a persistent one.
extension StreamReaders {
    /// A cursor that has passed no match is stored this often.
    private static var saveInterval: Duration { .seconds(10) }
    /// A page takes at most a quarter of a session's queue, which its other messages share.
    private static var pagesPerQueue: UInt32 { 4 }
    /// A command that feeds a queue takes no further message at this size.
    private static var feedBytesMax: UInt64 { UInt64(4 * StreamLimits.pageBytes) }

    /// Whether a page could be delivered now.
    func hasRoom(_ subscription: StreamSubscription, _ session: SessionHandle) -> Bool {
        guard session.pointee.phase == .live, !session.pointee.isOutputFull,
            !services.output.memory.isFull(subscription.tenant)
        else { return false }
        if let stored = session.pointee.stored {
            return !services.nodeLoad.isDiskFull
                && (stored.sentThrough >= subscription.fedThrough || stored.isIdle)
                && services.backlogAllowance(subscription.tenant).admitsReplay(
                    hasOpenPage: stored.openSizes.contains(subscription.fedThrough),
                    openBytes: { stored.openSizes.total })
        }
        return session.pointee.windows.queue.isEmpty
            && services.hasRoom(for: subscription.options.maximumQoS, by: .stream, session)
    }

    func deliver(
        _ page: StreamPage, _ subscription: StreamSubscription,
        admission: LargeMemory.Admission? = nil, _ session: SessionHandle
    ) {
        subscription.catchUpWithTails()
        if services.now > subscription.excusedUntil {
            subscription.reader.excuseTrimming(before: [])
        }
        if subscription.loss == .unmarked {
            subscription.reader.markGap()
            subscription.loss = .marked
        }
        // A reader that has lost its access to the stream keeps its position.
        guard mayRead(subscription.filter, subscription.options.maximumQoS, session) else {
            guard subscription.loss == .marked, session.pointee.windows.isStored else {
                return delay(subscription, as: .failed)
            }
            var insert = InsertEncoder(tenant: services.tenants.name(of: subscription.tenant))
            insert.finish()
            return store(subscription, queuing: Array(insert.bytes), session)
        }
        guard hasRoom(subscription, session) else { return delay(subscription, as: .blocked) }
        if let stored = session.pointee.stored {
            return feed(page, subscription, admission, stored, session)
        }
        deliverer.shareFrames(false)
        let firstSequence = session.pointee.windows.outbound.next
        offer(page, subscription, by: .stream, session) { message, permit in
            deliverer.send(&message, permit)
            return .taken
        }
        subscription.sent.add(from: firstSequence, in: session.pointee.windows.outbound)
        schedule(subscription)
    }

    /// Whether the current rules let the client read the stream. Turns on the checks of its topics.
    func mayRead(_ filter: ReplayFilter, _ qos: QoS, _ session: SessionHandle) -> Bool {
        guard !accessChecker.isAccessRevoked(session) else { return false }
        accessChecker.checkAllDeliveries(session)
        if let access = session.pointee.access,
            access.rules?.lineDenyingPrefix(
                .subscribe, filter.parsed, qos: qos.rawValue, of: access.identity) != nil
        {
            return false
        }
        return filter.accessTopic.withUnsafeBytes {
            accessChecker.authorizeDelivery(of: $0, qos, session)
        }
    }

    /// Passes on the messages of a page, and then the notice of a gap if one is due.
    private func offer(
        _ page: StreamPage, _ subscription: StreamSubscription, by way: DeliveryWay,
        _ session: SessionHandle, _ take: (inout Message, DeliveryPermit) -> StreamReader.Outcome
    ) {
        var (reader, taken, isCutShort) = (subscription.reader, 0, false)
        let isNewGap = subscription.filter.publisher.withUnsafeBytes { publisher -> Bool in
            let isNewGap = reader.receive(page) { item in
                let outcome = pass(item, as: publisher, subscription, by: way, session, take)
                if outcome == .refused { isCutShort = true }
                if outcome == .taken { taken += 1 }
                return outcome
            }
            guard subscription.isNoticeDue(at: services.now) else { return isNewGap }
            let outcome = reader.tellGaps(
                with: subscription.filter.notice(at: services.messageTime)
            ) {
                pass($0, as: publisher, subscription, by: way, session, take)
            }
            // If the client may not have the notice, its next message tells the gap.
            if outcome == .skipped || outcome == .lost { subscription.noticeAt = .distantFuture }
            return isNewGap
        }
        subscription.reader = reader
        subscription.recordPage(taken: taken, isCutShort: isCutShort, isLast: page.isLast)
        services.metrics[.streamMessages] &+= UInt64(taken)
        if isNewGap { reportGap(in: subscription.filter.name, session) }
        planNotice(subscription)
        parkIfAtEnd(subscription)
    }

    /// Passes on a message in its delivered form, if the client may get it.
    private func pass(
        _ item: StreamReader.Item, as publisher: UnsafeRawBufferPointer,
        _ subscription: StreamSubscription, by way: DeliveryWay, _ session: SessionHandle,
        _ take: (inout Message, DeliveryPermit) -> StreamReader.Outcome
    ) -> StreamReader.Outcome {
        let (filter, options) = (subscription.filter, subscription.options)
        var message = Message(record: item.record, tenant: subscription.tenant)
        if options.noLocal, message.publisherHash == session.pointee.publisherHash {
            return .skipped
        }
        (message.publisher, message.qos, message.retain) = (publisher, options.maximumQoS, false)
        let hasProperties =
            session.pointee.windows.version == .v5 || session.pointee.windows.isStored
        let withOthers = subscription.stored.cursor.hasLongPositions
        guard
            filter.rewrite(
                &message, item, keyLevel: subscription.stored.cursor.layout.keyLevel,
                hasProperties: hasProperties, withOthers: withOthers, in: &scratch)
        else {
            deliverer.countOversize(message, session)
            return .lost
        }
        let delivery = Delivery(
            qos: options.maximumQoS, retain: false,
            subscriptionIDs: SubscriptionIDs(one: subscription.stored.subscription.subscriptionID),
            isReplay: true)
        switch deliverer.verdict(on: &message, delivery, by: way, for: session) {
        case .send(let permit):
            if item.record.count >= services.largeBytesMin, !session.pointee.windows.isStored {
                share(item.record, as: &message)
            }
            return take(&message, permit)
        // The reader keeps its position.
        case .wait, .refuse(.loginRevoked), .refuse(.streamDenied), .refuse(.fanOutLimit),
            .refuse(.slowConsumer):
            return .refused
        // The stream keeps the message, and the client is not owed it. So it is no drop or gap.
        case .refuse(.denied), .refuse(.outsideMountPoint), .refuse(.expired): return .skipped
        case .refuse(.tooLarge):
            deliverer.countOversize(message, session)
            return .lost
        }
    }

    /// Each reader gets a topic and properties of its own, but all share one copy of the payload.
    @inline(never)
    private func share(_ record: UnsafeRawBufferPointer, as message: inout Message) {
        let block = services.share(record, message.tenant).block
        message.sendPayload(from: block)
        block.release()
    }

    // MARK: Persistent sessions

    private func feed(
        _ page: StreamPage, _ subscription: StreamSubscription, _ admission: LargeMemory.Admission?,
        _ stored: StoredState, _ session: SessionHandle
    ) {
        // A large message ends its page.
        let isLarge = page.items.last?.record.count ?? 0 >= services.largeBytesMin
        subscription.largePageBytes = isLarge ? page.bytes.count : 0
        var charge: LargeMemory.Admission?
        if isLarge {
            charge = admission ?? services.nodeLoad.large.reserve(page.bytes.count, in: .forwards)
            if charge == nil { return delay(subscription, as: .blocked) }
        }
        var insert = InsertEncoder(tenant: services.tenants.name(of: subscription.tenant))
        let terms = InsertTerms(limits: stored.limits)
        let options = DeliveryOptions(
            qos: subscription.options.maximumQoS.rawValue, queuesQoS0: true)
        let identifiers = [subscription.stored.subscription.subscriptionID].filter { $0 != 0 }
        // A limit of 0 is none, and wraps around to the largest number.
        let messagesMax = (stored.limits.messagesMax &- 1) / Self.pagesPerQueue
        let bytesMax = min(
            (stored.limits.bytesMax &- 1) / UInt64(Self.pagesPerQueue),
            services.backlogAllowance(subscription.tenant).replayPageBytes)
        offer(page, subscription, by: .admission, session) { message, _ in
            guard
                insert.messageCount == 0
                    || insert.messageCount <= messagesMax
                        && insert.bytes.count < min(bytesMax, Self.feedBytesMax)
            else { return .refused }
            insert.beginMessage(
                expirySeconds: message.remainingSeconds(services.messageTime), source: nil,
                terms: terms
            ) {
                message.appendRecord(into: &$0)
            }
            insert.addReceiver(
                clientID: session.pointee.names.clientID, incarnation: stored.incarnation,
                options: options,
                subscriptionIDs: identifiers)
            return .taken
        }
        let (old, new) = (subscription.stored.cursor, subscription.reader.cursor)
        guard
            insert.messageCount > 0 || new.gaps != old.gaps || page.hasGap && new != old
                || new != old && services.now >= subscription.fedAt + Self.saveInterval
        else {
            return schedule(subscription)
        }
        insert.finish()
        store(subscription, queuing: Array(insert.bytes), charge: charge, session)
    }

    /// `charge` pays for a large insert until its range has responded.
    private func store(
        _ subscription: StreamSubscription, queuing insert: [UInt8],
        charge: LargeMemory.Admission? = nil, _ session: SessionHandle
    ) {
        let new = subscription.reader.cursor
        propose(
            .advance(from: subscription.stored.cursor, insert: insert),
            StoredReplay(subscription.stored.subscription, new), session
        ) { [self] result in withExtendedLifetime(charge) { fed(subscription, to: new, result) } }
    }

    /// After an unknown outcome, the result of the next feed shows where the stored cursor is.
    private func fed(_ subscription: StreamSubscription, to cursor: StreamCursor, _ bytes: [UInt8])
    {
        // An operator has deleted the replay.
        if InboxResult.status(of: bytes) == .noSession { return end(subscription) }
        let result = FeedResult.decode(bytes)
        // A SUBSCRIBE has moved the replay to another stream, and is about to end this.
        if let result, result.cursor.layout != cursor.layout { return end(subscription) }
        if let result {
            subscription.stored.cursor = result.cursor
            (subscription.fedThrough, subscription.fedAt) = (result.lastSequence, services.now)
        }
        if subscription.loss == .marked {
            subscription.loss = result?.cursor == cursor ? nil : .unmarked
        }
        guard result?.cursor != cursor else { return schedule(subscription) }
        subscription.reader.rewind(to: subscription.stored.cursor)
        delay(subscription, as: .failed)
    }

    /// `handle` gets no bytes if the command was rejected, or if its outcome is unknown.
    func propose(
        _ action: FeedCommand.Action, _ replay: StoredReplay, _ session: SessionHandle,
        hasTenantWindow: Bool = false, then handle: @escaping ([UInt8]) -> Void
    ) {
        let name = services.sessionName(session)
        let command = InboxCommand.feed(
            FeedCommand(name, session.pointee.ownerEpoch, replay, action))
        let isAccepted = services.propose(command, about: name, hasTenantWindow: hasTenantWindow) {
            handle($0 ?? [])
        }
        if !isAccepted { handle([]) }
    }
}
