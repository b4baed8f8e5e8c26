/// Checks each delivery as it arrives (I0, I2, I3, I4, I7, I8, I10, I11).
extension HistoryChecker {
    /// The longest time that an unacknowledged message takes to reach connected subscribers, in
    /// microseconds.
    private static let onTheWayMax: UInt64 = 10_000_000

    /// A summary of the session's subscriptions that can explain a delivery.
    struct Match {
        /// The number of non-shared subscriptions.
        var plain = 0
        /// The number of non-shared subscriptions that began early enough to receive the message
        /// live.
        var live = 0
        /// The number of shared subscriptions.
        var shared = 0
        var sharedFilter = 0
        /// The event of the first SUBSCRIBE among the non-shared subscriptions.
        var begun = never
        /// Whether a subscription keeps the retain flag of live messages.
        var keepsFlag = false
        /// Whether a subscription may clear it.
        var clearsFlag = false
        /// Whether a subscription that asked for retained messages may have replayed the message.
        var mayBeReplay = false
        /// The delivery's subscription identifiers that belong to one of the subscriptions.
        var knownIdentifiers: [UInt64] = []
        /// The number of SUBSCRIBE packets that may each have replayed the message.
        var replays = 0
        /// The event since which one of the subscriptions guarantees the session every QoS 1 and 2
        /// message.
        var held = never
        /// Whether one of the subscriptions explains the delivery's QoS.
        var fitsQoS = false
        /// Whether the QoS of one of the subscriptions has changed or is about to change.
        var hasNewQoS = false

        /// Adds the properties that apply only to a non-shared subscription.
        mutating func add(
            _ subscription: Subscription, _ message: Message, _ delivery: Delivery, isOwed: Bool
        ) {
            plain += 1
            begun = min(begun, subscription.begun)
            live += subscription.begun < message.effectiveUntil ? 1 : 0
            // Only messages with the same QoS are ordered.
            let isSteady = subscription.lowestQoS == subscription.highestQoS
            let qos = min(subscription.lowestQoS, message.qos)
            if isOwed && isSteady && subscription.isHeld && qos == delivery.qos && qos > 0 {
                held = min(held, subscription.held)
            }
        }

        /// Adds the properties that apply to any subscription.
        mutating func note(
            _ subscription: Subscription, _ message: Message, _ delivery: Delivery
        ) {
            keepsFlag = keepsFlag || subscription.keepsFlag
            clearsFlag = clearsFlag || !subscription.alwaysKeepsFlag
            knownIdentifiers += delivery.identifiers.filter(subscription.identifiers.contains)
            let lowest = min(subscription.lowestQoS, message.qos)
            let highest = min(subscription.highestQoS, message.qos)
            fitsQoS = fitsQoS || lowest <= delivery.qos && delivery.qos <= highest
            hasNewQoS = hasNewQoS || lowest < highest
        }
    }

    mutating func deliver(_ delivery: Delivery, on number: Int) throws(HistoryError) {
        let session = connections[number].session
        guard let id = message(delivery.id) else {
            strays.insert(delivery.id)
            return report.add(.cause, "\(delivery.id) was never published", [event])
        }
        let message = messages[id]
        if message.publish.isEmpty { throw HistoryError("\(delivery.id) has an empty payload") }
        if tenants.names.count > 1 { report.check(.tenants) }
        guard message.tenant == clients[connections[number].client].tenant else {
            strays.insert(delivery.id)
            return report.add(
                .tenants,
                "\(delivery.id) of tenant \(tenants[message.tenant]) reached "
                    + "\(name(session: session)) of another tenant", [message.invoked, event])
        }
        prove(number, message.invoked, at: message.invokedAt)
        if message.isWill && willDeliveries[id] == nil {
            willDeliveries[id] = WillDelivery(event: event, at: time)
        }
        let match = match(message, delivery, at: session)
        checkCause(message, delivery, match, at: session)
        checkPermission(message, delivery, at: session)
        checkContent(message, delivery, at: session)
        checkIdentifiers(message, delivery, match, at: session)
        checkRetainFlag(message, delivery, match, at: session)
        if delivery.isRetained { recordRead(id, match, at: session) }
        let isReplay = delivery.isRetained && !match.keepsFlag
        if match.plain == 0 && match.shared == 1 && !isReplay {
            recordGroup(id, match.sharedFilter, delivery.qos, on: number)
        }
        note(id, delivery, match, on: number)
        let pair = Pair(session: session, message: id)
        receipts[pair]?.identifiers += delivery.identifiers
        if delivery.isRetained && match.mayBeReplay { receipts[pair]?.mayBeReplay = true }
    }

    mutating func acknowledge(_ id: String, on number: Int) throws(HistoryError) {
        let session = connections[number].session
        guard let message = message(id),
            receipts[Pair(session: session, message: message)] != nil
        else {
            if strays.contains(id) { return }
            throw HistoryError("\(id) was not delivered here")
        }
        receipts[Pair(session: session, message: message)]?.acknowledged = event
    }

    // MARK: Cause

    private mutating func match(
        _ message: Message, _ delivery: Delivery, at session: Int
    ) -> Match {
        var match = Match()
        let filters = topics.filters(matching: message.topic)
        let known = sessions[session].filters
        if known.count < filters.count {
            for filter in known where filters.contains(filter) {
                add(filter, of: session, message, delivery, to: &match)
            }
        } else {
            for filter in filters { add(filter, of: session, message, delivery, to: &match) }
        }
        return match
    }

    private func add(
        _ filter: Int, of session: Int, _ message: Message, _ delivery: Delivery,
        to match: inout Match
    ) {
        guard let row = sessions[session].subscriptions[filter] else { return }
        let isShared = topics.isShared(filter)
        let isOwn = message.publisher == sessions[session].client
        // A message that a member left unacknowledged may go to a member that joined later.
        let isLeft = isShared && groupsBegun[filter] ?? never < message.effectiveUntil
        let isReplay = delivery.isRetained && message.publish.isRetained
        let until = isReplay || isLeft ? event : message.effectiveUntil
        for subscription in row.reversed() {
            if subscription.ended <= message.invoked { return }
            if message.publish.isRetained {
                match.replays += subscription.replays.count { $0 > message.invoked }
                if subscription.mayReplay && subscription.replayedBy > message.invoked {
                    match.mayBeReplay = true
                }
            }
            guard subscription.begun < until else { continue }
            let isUnwanted = isOwn && subscription.isNoLocal
            if isUnwanted && subscription.begun == subscription.renewed { continue }
            if isShared {
                match.shared += 1
                match.sharedFilter = filter
            } else {
                match.add(subscription, message, delivery, isOwed: !isUnwanted)
            }
            match.note(subscription, message, delivery)
        }
    }

    private mutating func checkCause(
        _ message: Message, _ delivery: Delivery, _ match: Match, at session: Int
    ) {
        report.check(.cause)
        let name = name(session: session)
        let proof = [message.invoked, message.completed, event]
        if delivery.topic != message.publish.topic {
            report.add(.cause, "\(delivery.id) has the wrong topic at \(name)", proof)
        } else if message.outcome == .fail {
            report.add(.cause, "\(delivery.id) was rejected but delivered to \(name)", proof)
        } else if match.plain + match.shared == 0 {
            report.add(
                .cause, "\(name) had no subscription that matches \(delivery.id)",
                proof + subscriptions(of: session, to: message.topic))
        } else if !match.fitsQoS {
            report.add(
                .cause, "\(delivery.id) reached \(name) with an unexpected QoS",
                proof + subscriptions(of: session, to: message.topic))
        } else if isLate(message, delivery) {
            report.add(.cause, "\(delivery.id) reached \(name) after it had expired", proof)
        }
    }

    private func isLate(_ message: Message, _ delivery: Delivery) -> Bool {
        let expiry = message.publish.expiry
        guard expiry > 0, expiry != .max, !delivery.isDuplicate, message.outcome == .ok,
            !message.isRepeated
        else { return false }
        return time > message.completedAt + (expiry + bounds.expiry) * 1_000_000
    }

    /// The events of the session's latest SUBSCRIBE for each filter that matches the topic, and of
    /// the UNSUBACK that ended it.
    mutating func subscriptions(of session: Int, to topic: Int) -> [Int] {
        topics.filters(matching: topic).flatMap {
            sessions[session].subscriptions[$0]?.last.map { [$0.renewed, $0.ended] } ?? []
        }
    }

    private mutating func checkPermission(
        _ message: Message, _ delivery: Delivery, at session: Int
    ) {
        let client = sessions[session].client
        for revocation in clients[client].revocations where revocation.completed != never {
            guard revocation.completedAt + bounds.revoke * 1_000_000 < time,
                revocation.granted == never,
                TopicTable.matches(revocation.filter, message.publish.topic)
            else { continue }
            report.add(
                .revoked,
                "\(delivery.id) reached \(clients[client].name), which may no longer read it",
                [revocation.invoked, revocation.completed, message.invoked, event])
            return
        }
    }

    // MARK: Receipts

    private mutating func note(
        _ id: Int, _ delivery: Delivery, _ match: Match, on number: Int
    ) {
        let session = connections[number].session
        let pair = Pair(session: session, message: id)
        if delivery.qos == 2 { report.check(.exactlyOnce) }
        guard var receipt = receipts[pair] else {
            receipts[pair] = Receipt(
                first: event, connection: number, exactCopies: delivery.qos == 2 ? 1 : 0)
            // A message that is read from a connection that was taken over may have been sent long
            // before.
            guard !delivery.isRetained, match.shared == 0, !messages[id].isWill,
                connections[number].successor == nil
            else { return }
            if !delivery.isDuplicate { checkOrder(id, delivery, at: session) }
            return checkPrevious(id, delivery, match, at: session)
        }
        if !isRedelivery(delivery, of: &receipt, on: number) {
            receipt.copies += 1
            receipt.exactCopies += delivery.qos == 2 ? 1 : 0
            checkCopies(id, delivery, match, receipt, at: session)
        }
        receipts[pair] = receipt
    }

    /// Whether a reconnect explains a repeated delivery. After a reconnect, each copy may arrive
    /// again with DUP set.
    private func isRedelivery(
        _ delivery: Delivery, of receipt: inout Receipt, on number: Int
    ) -> Bool {
        if connections[number].successor != nil { return true }
        guard delivery.isDuplicate,
            delivery.qos < 2 || receipt.acknowledged == never || receipt.copies > 1
        else { return false }
        if receipt.connection != number {
            receipt.connection = number
            receipt.redeliveries = 0
        } else if receipt.redeliveries == 0 {
            return false
        }
        receipt.redeliveries += 1
        return receipt.redeliveries <= receipt.copies
    }

    private mutating func checkCopies(
        _ id: Int, _ delivery: Delivery, _ match: Match, _ receipt: Receipt, at session: Int
    ) {
        let message = messages[id]
        let copiesMax = match.live + match.shared + match.replays
        // A message that was sent with QoS 0 or 1 may be resent, and by then the subscription may
        // request QoS 2.
        let mayRise = match.shared > 0 || match.hasNewQoS
        let copies = mayRise && delivery.qos == 2 ? receipt.exactCopies : receipt.copies
        guard copies > copiesMax, !message.isRenewed, copies > copiesMax + 1 || !mayFollowOlder(id)
        else { return }
        let proofEvents = [message.invoked, receipt.first, receipt.acknowledged, event]
        let name = name(session: session)
        if message.isWill {
            report.add(.will, "the will \(delivery.id) reached \(name) more than once", proofEvents)
        } else if delivery.qos == 2 {
            report.add(.exactlyOnce, "\(delivery.id) reached \(name) more than once", proofEvents)
        } else if message.qos == 0 {
            report.add(
                .cause, "\(delivery.id) was sent once with QoS 0 and reached \(name) again",
                proofEvents)
        } else if bounds.isFaultless, !message.isRepeated,
            let latest = clients[sessions[session].client].latest,
            connections[latest].attached < receipt.first
        {
            report.add(
                .faultless, "\(delivery.id) reached \(name) again on the same connection",
                proofEvents)
        }
    }

    /// Whether an older retained message may have been delivered after this one was replayed from
    /// the store. This message is then delivered again, because the last delivery must be the
    /// current value.
    private func mayFollowOlder(_ id: Int) -> Bool {
        let message = messages[id]
        return (writes[message.topic] ?? []).contains { older in
            older < id && messages[older].effectiveUntil > message.invoked
                && messages[older].invokedAt + Self.onTheWayMax > message.invokedAt
        }
    }

    // MARK: Order

    private mutating func checkOrder(_ id: Int, _ delivery: Delivery, at session: Int) {
        let message = messages[id]
        let orderingKey = OrderingKey(
            session: session, publisher: message.publisher, topic: message.topic,
            qos: message.qos << 2 | delivery.qos)
        guard let last = lastMessages[orderingKey] else { return lastMessages[orderingKey] = id }
        report.check(.order)
        guard last > id else { return lastMessages[orderingKey] = id }
        let later = messages[last]
        // A resent publish can reach subscribers that did not exist the first time.
        guard !message.isRepeated || message.qos == 2 && !message.isRenewed,
            later.connection == message.connection || message.completed < later.invoked
        else { return }
        let overtaken = receipts[Pair(session: session, message: last)]?.first ?? never
        report.add(
            .order,
            "\(later.publish.id) overtook \(delivery.id) on the way to \(name(session: session))",
            [message.invoked, later.invoked, overtaken, event])
    }

    /// Records a gap if the previous message of the same `OrderingKey` has not arrived yet.
    private mutating func checkPrevious(
        _ id: Int, _ delivery: Delivery, _ match: Match, at session: Int
    ) {
        guard delivery.qos > 0, let previous = messages[id].previous,
            match.held < messages[previous].invoked,
            receipts[Pair(session: session, message: previous)] == nil,
            !mayComeSlower(messages[previous], than: delivery, at: session)
        else { return }
        gaps.append(Gap(session: session, missing: previous, later: id, event: event))
    }

    /// Whether a message may have been sent with a higher QoS than a later one, through a
    /// subscription that the session has since removed.
    private mutating func mayComeSlower(
        _ message: Message, than later: Delivery, at session: Int
    ) -> Bool {
        for filter in topics.filters(matching: message.topic) where !topics.isShared(filter) {
            for subscription in sessions[session].subscriptions[filter] ?? []
            where subscription.ended > message.invoked {
                if min(subscription.highestQoS, message.qos) > later.qos { return true }
            }
        }
        return false
    }

    // MARK: Retained messages and groups

    private mutating func recordRead(_ id: Int, _ match: Match, at session: Int) {
        let message = messages[id]
        report.check(.retained)
        guard message.publish.isRetained else {
            return report.add(
                .retained, "\(message.publish.id) was not retained but arrived as retained",
                [message.invoked, event])
        }
        guard match.begun != never else {
            if match.shared == 0 || match.keepsFlag { return }
            return report.add(
                .retained,
                "the retained message \(message.publish.id) was replayed to a shared "
                    + "subscription of \(name(session: session))", [message.invoked, event])
        }
        // With Retain As Published, a live message has the flag too, and is no read of the topic.
        if match.keepsFlag && match.live + match.shared > 0 { return }
        guard var read = reads[id] else {
            reads[id] = RetainedReads(first: event, asked: match.begun, delivered: event)
            return
        }
        if match.begun > read.asked {
            read.asked = match.begun
            read.delivered = event
        }
        reads[id] = read
    }

    private mutating func recordGroup(_ id: Int, _ filter: Int, _ qos: UInt8, on number: Int) {
        let session = connections[number].session
        report.check(.sharedOnce)
        let pair = Pair(session: filter, message: id)
        guard let first = groupReceipts[pair] else { return groupReceipts[pair] = session }
        guard first != session, let receipt = receipts[Pair(session: first, message: id)] else {
            return
        }
        groupRepeats.append(
            GroupRepeat(
                message: id, qos: qos, filter: filter, first: first, second: session,
                firstConnection: receipt.connection, secondConnection: number, event: event))
    }
}
