import Base
import Inbox
import MQTT
import Policy

/// Delivers a page: directly to a clean session, and through its queue to a persistent one.
extension StreamReaders {
    /// A cursor that has passed no match is stored this often.
    private static var saveInterval: Duration { .seconds(10) }

    /// Whether a page could be delivered now.
    func hasRoom(_ subscription: StreamSubscription, _ session: SessionHandle) -> Bool {
        guard session.pointee.phase == .live, !session.pointee.isOutputFull,
            !worker.output.memory.isFull(subscription.tenant)
        else { return false }
        if let stored = session.pointee.stored {
            return !worker.nodeLoad.isDiskFull
                && (stored.sentThrough >= subscription.fedThrough || stored.isIdle)
        }
        return session.pointee.windows.queue.isEmpty
            && (subscription.options.maximumQoS == .atMostOnce
                || session.pointee.windows.hasSendQuota)
    }

    func deliver(_ page: StreamPage, _ subscription: StreamSubscription, _ session: SessionHandle) {
        // A reader that has lost its access to the stream keeps its position.
        guard mayRead(subscription.filter, subscription.options.maximumQoS, session) else {
            return delay(subscription, as: .failed)
        }
        guard hasRoom(subscription, session) else { return delay(subscription, as: .blocked) }
        if let stored = session.pointee.stored { return feed(page, subscription, stored, session) }
        var delivery = Delivery(
            qos: subscription.options.maximumQoS, retain: false,
            subscriptionIDs: SubscriptionIDs(one: subscription.stored.subscription.subscriptionID),
            isReplay: true)
        let isAcknowledged = delivery.qos != .atMostOnce
        worker.isFanOut = false
        offer(page, subscription, session) { message in
            guard !session.pointee.flags.contains(.outputHeld),
                !isAcknowledged || session.pointee.windows.hasSendQuota
            else { return .refused }
            if isAcknowledged {
                delivery.packetID = session.pointee.windows.openOutbound(delivery.qos)
            }
            if worker.write(&message, delivery, to: session) { return .taken }
            if isAcknowledged { session.pointee.windows.cancelNewestOutbound() }
            return .lost
        }
        schedule(subscription)
    }

    /// Whether the current rules let the client read the stream. Turns on the checks of its topics.
    func mayRead(_ filter: ReplayFilter, _ qos: QoS, _ session: SessionHandle) -> Bool {
        guard !worker.isAccessRevoked(session) else { return false }
        worker.checkAllDeliveries(session)
        if let access = session.pointee.access,
            access.rules?.lineDenyingPrefix(
                .subscribe, filter.parsed, qos: qos.rawValue, of: access.identity) != nil
        {
            return false
        }
        return filter.accessTopic.withUnsafeBytes { worker.authorizeDelivery(of: $0, qos, session) }
    }

    /// Passes on the messages that the client may get, in their delivered form.
    private func offer(
        _ page: StreamPage, _ subscription: StreamSubscription, _ session: SessionHandle,
        _ take: (inout Message) -> StreamReader.Outcome
    ) {
        let (filter, options) = (subscription.filter, subscription.options)
        let hasProperties =
            session.pointee.windows.version == .v5 || session.pointee.windows.isStored
        var (reader, taken, isCutShort) = (subscription.reader, 0, false)
        let keyLevel = reader.cursor.layout.keyLevel
        let isNewGap = filter.publisher.withUnsafeBytes { publisher in
            reader.receive(page) { item in
                var message = Message(record: item.record, tenant: subscription.tenant)
                guard !options.noLocal || message.publisherHash != session.pointee.publisherHash,
                    message.remainingSeconds(worker.messageTime) != 0,
                    worker.authorizeDelivery(
                        of: message.topicName, through: filter.parsed.kind, options.maximumQoS,
                        session)
                else { return .skipped }
                (message.publisher, message.qos, message.retain) = (
                    publisher, options.maximumQoS, false
                )
                guard
                    filter.rewrite(
                        &message, item, keyLevel: keyLevel, hasProperties: hasProperties,
                        in: &scratch)
                else {
                    worker.dropOversize(message, session)
                    return .lost
                }
                let outcome = take(&message)
                if outcome == .refused { isCutShort = true } else { taken += 1 }
                return outcome
            }
        }
        subscription.reader = reader
        subscription.recordPage(taken: taken, isCutShort: isCutShort, isLast: page.isLast)
        worker.metrics.streamMessages &+= UInt64(taken)
        if isNewGap { reportGap(in: filter.name, session) }
        parkIfAtEnd(subscription)
    }

    /// The number of missed messages is unknown, so a gap counts as one drop.
    private func reportGap(in stream: String, _ session: SessionHandle) {
        worker.metrics.streamGaps &+= 1
        let cause = EventCause(
            "the stream '\(stream)' no longer has messages that this reader has not "
                + "read; see its keep"
        )
        worker.countDrop(
            .expired, kind: .storedDropped, session.pointee.tenant,
            client: session.pointee.publisherHash
        ) {
            worker.record(session, because: cause.named("STREAM_GAP")) {
                .session(.storedDropped(reason: .expired))
            }
        }
    }

    // MARK: Persistent sessions

    private func feed(
        _ page: StreamPage, _ subscription: StreamSubscription, _ stored: StoredState,
        _ session: SessionHandle
    ) {
        var insert = InsertEncoder(tenant: worker.tenants.name(of: subscription.tenant))
        let terms = InsertTerms(limits: stored.limits)
        let options = DeliveryOptions(
            qos: subscription.options.maximumQoS.rawValue, queuesQoS0: true)
        let identifiers = [subscription.stored.subscription.subscriptionID].filter { $0 != 0 }
        // A page takes at most a quarter of the queue. A limit of 0 is none.
        let (messagesMax, bytesMax) = (
            (stored.limits.messagesMax &- 1) / 4, (stored.limits.bytesMax &- 1) / 4
        )
        offer(page, subscription, session) { message in
            guard
                insert.messageCount == 0
                    || insert.messageCount <= messagesMax
                        && insert.bytes.count < min(bytesMax, UInt64(4 * StreamLimits.pageBytes))
            else { return .refused }
            guard worker.fits(message, identifiers, session) else {
                worker.dropOversize(message, session)
                return .lost
            }
            insert.beginMessage(
                expirySeconds: message.remainingSeconds(worker.messageTime), source: nil,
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
            insert.messageCount > 0
                || new != old && worker.now >= subscription.fedAt + Self.saveInterval
        else {
            return schedule(subscription)
        }
        insert.finish()
        let replay = StoredReplay(subscription.stored.subscription, new)
        propose(
            .advance(from: old, insert: Array(insert.bytes)), replay, session,
            .feed(subscription, new))
    }

    /// After an unknown outcome, the result of the next feed shows where the stored cursor is.
    func fed(_ subscription: StreamSubscription, to cursor: StreamCursor, _ result: FeedResult?) {
        if let result {
            subscription.stored.cursor = result.cursor
            (subscription.fedThrough, subscription.fedAt) = (result.lastSequence, worker.now)
        }
        guard result?.cursor != cursor else { return schedule(subscription) }
        subscription.reader.rewind(to: subscription.stored.cursor)
        delay(subscription, as: .failed)
    }

    func propose(
        _ action: FeedCommand.Action, _ replay: StoredReplay, _ session: SessionHandle,
        _ operation: StreamOperation
    ) {
        let name = worker.sessionName(session)
        let command = InboxCommand.feed(
            FeedCommand(name, session.pointee.ownerEpoch, replay, action))
        if !worker.propose(.inbox, InboxKeys.routingKey(name), .stream(operation), command.encode) {
            complete(operation, [])
        }
    }
}
