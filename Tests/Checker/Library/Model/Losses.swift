/// Finds the messages that are missing from a settled history (I1, I4, I5, I7, I10), and those that
/// were skipped.
extension HistoryChecker {
    /// A session that is connected at the end, and one subscription that it still holds.
    struct Holder {
        let session: Int
        let subscription: Subscription
        /// Whether the subscription was made on the session's last connection.
        let isFresh: Bool
    }

    mutating func checkLosses() {
        for client in clients.indices { forgetUnanswered(of: client, at: time) }
        let everyHolder = holders()
        checkIdentifiersComplete(everyHolder)
        if bounds.isFaultless { checkQoS0Losses(everyHolder) }
        let holders = everyHolder.map { $0.filter { $0.subscription.lowestQoS > 0 } }
        for id in messages.indices {
            let message = messages[id]
            guard message.outcome == .ok, message.qos > 0, !message.publish.isEmpty else {
                continue
            }
            for filter in topics.filters(matching: message.topic) where !topics.isShared(filter) {
                for holder in holders[filter] where holder.subscription.held < message.invoked {
                    checkLoss(id, holder)
                }
            }
        }
        for topic in writes.keys.sorted() { checkReplays(of: topic, holders) }
        checkWillsLost(holders)
        checkGroups(holders)
    }

    /// The holders of each filter.
    private func holders() -> [[Holder]] {
        var holders = [[Holder]](repeating: [], count: topics.filters.names.count)
        for client in clients {
            guard let session = client.session, let latest = client.latest,
                client.unanswered.isEmpty, !sessions[session].isDoubtful,
                connections[latest].ended == never, connections[latest].disconnect == nil
            else { continue }
            for filter in sessions[session].filters {
                guard let subscription = sessions[session].subscriptions[filter]?.last,
                    subscription.isHeld
                else { continue }
                holders[filter].append(
                    Holder(
                        session: session, subscription: subscription,
                        isFresh: connections[latest].attached < subscription.begun))
            }
        }
        return holders
    }

    private mutating func checkLoss(_ id: Int, _ holder: Holder) {
        let message = messages[id]
        let isOwn = message.publisher == sessions[holder.session].client
        if isOwn && holder.subscription.isNoLocal { return }
        let isStored = sessions[holder.session].isStored
        report.check(isStored ? .storedDelivery : .subscribed)
        let pair = Pair(session: holder.session, message: id)
        guard receipts[pair] == nil, !isExcused(id, at: holder.session) else { return }
        // Add a receipt, so that the loss is not reported again as a gap.
        receipts[pair] = Receipt(first: never, connection: -1)
        reportLoss(id, holder.session, since: holder.subscription.held, later: [])
    }

    private mutating func reportLoss(_ id: Int, _ session: Int, since: Int, later: [Int]) {
        let message = messages[id]
        let isStored = sessions[session].isStored
        let drop = drop(id, at: session)
        let reason = drop.map { ": dropped because of \($0.reason)" } ?? ""
        report.add(
            isStored ? .storedDelivery : .subscribed,
            "\(message.publish.id) was acknowledged and never reached \(name(session: session))"
                + reason,
            [since, message.invoked, message.completed, drop?.event ?? never] + later)
    }

    /// Reports the messages that a later message of the same `OrderingKey` overtook and that never
    /// arrived.
    mutating func checkGaps() {
        for gap in gaps {
            let pair = Pair(session: gap.session, message: gap.missing)
            guard messages[gap.missing].outcome == .ok, receipts[pair] == nil,
                !isExcused(gap.missing, at: gap.session)
            else { continue }
            receipts[pair] = Receipt(first: never, connection: -1)
            reportLoss(
                gap.missing, gap.session, since: never,
                later: [messages[gap.later].invoked, gap.event])
        }
    }

    // MARK: Permitted losses

    /// The reasons for which an acknowledged message may be dropped: limits that the tenant or the
    /// receiver has set, and permissions.
    static let permittedDrops: Set<String> = [
        "overflow", "expired", "noSubPermission", "noPubPermission", "noLocal", "oversize",
        "receiverRefused", "fanoutLimit", "willSuppressed", "retainRefused",
    ]

    private func drop(_ id: Int, at session: Int) -> (event: Int, reason: String)? {
        drops[Pair(session: sessions[session].client, message: id)]
            ?? drops[Pair(session: -1, message: id)]
    }

    func isExcused(_ id: Int, at session: Int) -> Bool {
        if let drop = drop(id, at: session), Self.permittedDrops.contains(drop.reason) {
            return true
        }
        let message = messages[id]
        let expiry = message.publish.expiry
        if expiry > 0, expiry != .max, time >= message.invokedAt + expiry * 1_000_000 {
            return true
        }
        return clients[sessions[session].client].revocations.contains {
            $0.granted > message.invoked
                && TopicTable.matches($0.filter, message.publish.topic)
        }
    }

    // MARK: I4

    /// A new subscriber must receive the topic's retained message or a newer one.
    private mutating func checkReplays(of topic: Int, _ holders: [[Holder]]) {
        for filter in topics.filters(matching: topic) where !topics.isShared(filter) {
            for holder in holders[filter]
            where holder.isFresh && holder.subscription.wantsRetained {
                checkReplay(of: topic, holder)
            }
        }
    }

    private mutating func checkReplay(of topic: Int, _ holder: Holder) {
        let row = writes[topic] ?? []
        let asked = holder.subscription.begun
        let before = row.prefix { messages[$0].invoked < asked }
        guard
            let last = before.last(where: {
                messages[$0].effectiveUntil < asked && messages[$0].qos > 0
            })
        else { return }
        let rivals = row.filter { $0 != last && isLaterWrite($0, than: last) }
        let candidates = rivals + [last]
        guard
            candidates.allSatisfy({
                !messages[$0].publish.isEmpty && !isExcused($0, at: holder.session)
            })
        else { return }
        report.check(.retained)
        let hasOne = candidates.contains {
            receipts[Pair(session: holder.session, message: $0)] != nil
        }
        guard !hasOne else { return }
        let message = messages[last]
        report.add(
            .retained,
            "\(name(session: holder.session)) subscribed and did not get the retained message "
                + message.publish.id,
            [message.invoked, message.completed, asked, holder.subscription.held])
    }

    /// Whether the write `id` may have taken effect after the write `other`.
    private func isLaterWrite(_ id: Int, than other: Int) -> Bool {
        let (message, last) = (messages[id], messages[other])
        if message.outcome == .fail || message.effectiveUntil < last.invoked { return false }
        if message.isWill || message.isRepeated && message.outcome != .ok { return true }
        // A write that was not acknowledged, or was acknowledged early, takes effect within
        // `bounds.limbo`.
        let since = message.outcome == .ok ? message.completedAt : message.invokedAt
        return since + bounds.limbo * 1_000_000 >= last.invokedAt
    }

    // MARK: I10

    private mutating func checkGroups(_ holders: [[Holder]]) {
        let departures = lastMemberDepartures(holders)
        for id in messages.indices {
            let message = messages[id]
            guard message.outcome == .ok, message.qos > 0, !message.publish.isEmpty else {
                continue
            }
            let filters = topics.filters(matching: message.topic)
            for filter in filters where topics.isShared(filter) {
                let members = holders[filter]
                guard departures[filter] ?? -1 < message.invoked,
                    let member = members.first(where: { $0.subscription.held < message.invoked })
                else { continue }
                report.check(.sharedOnce)
                let hasOne =
                    groupReceipts[Pair(session: filter, message: id)] != nil
                    || members.contains {
                        receipts[Pair(session: $0.session, message: id)] != nil
                    }
                if hasOne || members.contains(where: { isExcused(id, at: $0.session) }) { continue }
                report.add(
                    .sharedOnce,
                    "\(message.publish.id) reached no member of \(topics.filters[filter])",
                    [member.subscription.held, message.invoked, message.completed])
            }
        }
    }

    /// For each shared filter, the last event at which a member may have left and taken messages
    /// with it.
    private func lastMemberDepartures(_ holders: [[Holder]]) -> [Int: Int] {
        var departures: [Int: Int] = [:]
        for (number, session) in sessions.enumerated() {
            for filter in session.filters where topics.isShared(filter) {
                let isMember = holders[filter].contains { $0.session == number }
                let row = session.subscriptions[filter] ?? []
                for subscription in isMember ? row.dropLast() : row[...] {
                    departures[filter] = max(
                        departures[filter] ?? -1, min(subscription.ended, end(of: number)))
                }
            }
        }
        return departures
    }

    /// The event at which another session replaced this one, or `never`.
    private func end(of session: Int) -> Int {
        guard clients[sessions[session].client].session != session else { return never }
        return sessions[session].replaced
    }
}
