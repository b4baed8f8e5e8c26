/// Checks what a delivery carries: the retain flag (I4), payload and properties (I12), and
/// subscription identifiers (I13).
extension HistoryChecker {
    /// A live message has the retain flag only with Retain As Published, and then always keeps it.
    mutating func checkRetainFlag(
        _ message: Message, _ delivery: Delivery, _ match: Match, at session: Int
    ) {
        guard message.publish.isRetained, match.plain > 0 else { return }
        let problem: String
        if delivery.isRetained && !match.keepsFlag && !match.mayBeReplay {
            problem = "with the retain flag, although no SUBSCRIBE asked for it"
        } else if !delivery.isRetained && !match.clearsFlag {
            problem = "without the retain flag, despite Retain As Published"
        } else {
            return
        }
        report.add(
            .retained, "\(delivery.id) reached \(name(session: session)) \(problem)",
            [message.invoked, event] + subscriptions(of: session, to: message.topic))
    }

    mutating func checkContent(_ message: Message, _ delivery: Delivery, at session: Int) {
        let (sent, received) = (message.publish.content, delivery.content)
        compare("payload", sent.payload, received.payload, of: message, at: session)
        compare("properties", sent.properties, received.properties, of: message, at: session)
    }

    private mutating func compare(
        _ part: String, _ sent: String, _ received: String, of message: Message, at session: Int
    ) {
        guard !sent.isEmpty, !received.isEmpty else { return }
        report.check(.unchanged)
        guard sent != received else { return }
        report.add(
            .unchanged,
            "the \(part) of \(message.publish.id) changed on the way to \(name(session: session))",
            [message.invoked, event])
    }

    /// Each identifier must belong to a subscription that matches the message.
    mutating func checkIdentifiers(
        _ message: Message, _ delivery: Delivery, _ match: Match, at session: Int
    ) {
        // A delivery without any subscription is reported under I0.
        guard match.plain + match.shared > 0 else { return }
        for identifier in delivery.identifiers {
            report.check(.identifiers)
            if match.knownIdentifiers.contains(identifier) { continue }
            report.add(
                .identifiers,
                "\(delivery.id) reached \(name(session: session)) with the identifier "
                    + "\(identifier), which no matching subscription has",
                [message.invoked, event] + subscriptions(of: session, to: message.topic))
        }
    }

    /// A message must carry the identifier of each subscription that has not changed since before
    /// the publish. The broker may send one copy with all identifiers, or one copy for each. The
    /// replay of a retained message to a new subscription may replace the live copy.
    mutating func checkIdentifiersComplete(_ holders: [[Holder]]) {
        for id in messages.indices {
            for holder in liveHolders(of: id, among: holders) {
                let subscription = holder.subscription
                guard let identifier = subscription.identifiers.last, identifier != 0,
                    subscription.replays.last ?? never < messages[id].invoked,
                    let receipt = receipts[Pair(session: holder.session, message: id)],
                    !receipt.mayBeReplay, isCertain(id, for: holder)
                else { continue }
                report.check(.identifiers)
                if receipt.identifiers.contains(identifier) { continue }
                report.add(
                    .identifiers,
                    "\(messages[id].publish.id) reached \(name(session: holder.session)) without "
                        + "the identifier \(identifier)",
                    [subscription.renewed, messages[id].invoked, receipt.first])
            }
        }
    }

    /// Whether the broker had to send the holder a copy of a message. Otherwise the copy that
    /// arrived may be that of another subscription.
    private func isCertain(_ id: Int, for holder: Holder) -> Bool {
        let message = messages[id]
        if min(message.qos, holder.subscription.lowestQoS) > 0 { return message.outcome == .ok }
        return bounds.isFaultless && staysConnected(holder.session, since: message.invoked)
    }

    /// The holders whose non-shared subscription matches a message and was active before the
    /// publish. No Local and permitted drops are taken into account.
    mutating func liveHolders(of id: Int, among holders: [[Holder]]) -> [Holder] {
        let message = messages[id]
        guard !message.isWill, !message.publish.isEmpty else { return [] }
        let filters = topics.filters(matching: message.topic)
        return filters.filter { !topics.isShared($0) }.flatMap { holders[$0] }.filter { holder in
            let isOwn = message.publisher == sessions[holder.session].client
            return holder.subscription.held < message.invoked
                && !(isOwn && holder.subscription.isNoLocal) && !isExcused(id, at: holder.session)
        }
    }
}
