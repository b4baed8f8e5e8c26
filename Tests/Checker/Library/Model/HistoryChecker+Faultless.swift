/// The checks that apply only while `Bounds.isFaultless` is set (I14). `checkCopies` has the one
/// for repeated QoS 1 messages.
extension HistoryChecker {
    mutating func checkAccepted(_ id: String, _ outcome: Outcome, invoked: Int) {
        guard bounds.isFaultless else { return }
        report.check(.faultless)
        if outcome != .ok { report.add(.faultless, "\(id) was not accepted", [invoked, event]) }
    }

    /// Records that the client ends a connection. After a DISCONNECT, it does so only if the broker
    /// has not.
    mutating func abort(_ number: Int) {
        let connection = connections[number]
        connections[number].isAborted = true
        guard bounds.isFaultless, !connection.isAborted, let disconnect = connection.disconnect
        else { return }
        report.add(
            .faultless,
            "the connection of \(clients[connection.client].name) stayed open after DISCONNECT",
            [disconnect, event])
    }

    /// A connection may end only because its client ended it, or connected again.
    mutating func checkEnd(of number: Int) {
        guard bounds.isFaultless else { return }
        report.check(.faultless)
        let connection = connections[number]
        let isTakenOver =
            connection.successor != nil
            || clients[connection.client].unanswered.contains { $0 != number }
        guard connection.disconnect == nil, !connection.isAborted, !isTakenOver else { return }
        report.add(
            .faultless,
            "the broker refused or closed the connection of \(clients[connection.client].name)",
            [connection.invoked, event])
    }

    /// A delivery with QoS 0 must arrive if the broker has read the publish, and the subscriber has
    /// been connected ever since.
    mutating func checkQoS0Losses(_ holders: [[Holder]]) {
        for id in messages.indices {
            let message = messages[id]
            let answered = connections[message.connection].answered
            guard message.qos == 0 ? answered > message.invoked : message.outcome == .ok else {
                continue
            }
            for holder in liveHolders(of: id, among: holders)
            where min(message.qos, holder.subscription.lowestQoS) == 0
                && staysConnected(holder.session, since: message.invoked)
            {
                report.check(.faultless)
                let pair = Pair(session: holder.session, message: id)
                guard receipts[pair] == nil else { continue }
                // Add a receipt, so that the loss is reported only once.
                receipts[pair] = Receipt(first: never, connection: -1)
                report.add(
                    .faultless,
                    "\(message.publish.id) never reached \(name(session: holder.session)), which "
                        + "stayed connected",
                    [
                        holder.subscription.held, message.invoked,
                        message.qos == 0 ? answered : message.completed,
                    ])
            }
        }
    }

    /// Whether the session's last connection was attached before an event.
    func staysConnected(_ session: Int, since event: Int) -> Bool {
        clients[sessions[session].client].latest.map { connections[$0].attached < event } ?? false
    }
}
