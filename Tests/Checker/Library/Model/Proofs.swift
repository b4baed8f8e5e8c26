/// The checks that run at the end of any history, settled or not, because they depend on later
/// events (I4, I7, I10).
extension HistoryChecker {
    // MARK: I10

    /// A second member may receive a message only if the first disconnected without acknowledging
    /// it.
    mutating func checkGroupRepeats() {
        for again in groupRepeats {
            let pair = Pair(session: again.first, message: again.message)
            let message = messages[again.message]
            // Leases are lost with their leader, so a QoS 1 message that a member holds may be
            // leased again.
            if bounds.fence > 0, again.qos < 2, message.qos > 0 { continue }
            guard let receipt = receipts[pair], !message.isRenewed,
                message.qos == 2 || !message.isRepeated
            else { continue }
            let first = connections[again.firstConnection]
            let second = connections[again.secondConnection]
            // For a violation, the first member must have been alive when the second received the
            // message, or the broker must have read its acknowledgement. A message that is read
            // from a closed connection may have been sent long before.
            let isRead = first.answered > receipt.acknowledged
            guard message.qos == 0 || isRead || first.proof > again.event,
                message.qos == 0 || second.proof > receipt.first
            else { continue }
            let proof = isRead ? first.answered : first.proof
            let group = topics.filters[again.filter]
            report.add(
                .sharedOnce,
                "\(messages[again.message].publish.id) reached two members of \(group), "
                    + "\(name(session: again.first)) and \(name(session: again.second))",
                message.qos == 0
                    ? [receipt.first, again.event]
                    : [receipt.first, receipt.acknowledged, again.event, proof, second.proof])
        }
    }

    // MARK: I4

    /// The interval in which a topic certainly retained a message, or in which the message may have
    /// been written.
    private struct Zone {
        let message: Int
        /// The first event by which the message had been written.
        let first: Int
        /// The event of the message's publish, or of the latest SUBSCRIBE that still read it.
        let last: Int
        let proofEvents: [Int]
    }

    /// Checks each topic's retained message as a register. A register with distinct values is
    /// linearizable if no value was certainly current at two times while another was certainly
    /// written between them.
    mutating func checkRegisters() {
        for topic in writes.keys.sorted() {
            let zones = (writes[topic] ?? []).compactMap(zone)
            let spans = zones.filter { $0.first < $0.last }.sorted { $0.first < $1.first }
            guard !spans.isEmpty else { continue }
            for zone in zones {
                // Overlapping spans are themselves violations, so only the last spans that begin
                // before the zone's end need checking.
                let count = spans.partitioningIndex { $0.first >= zone.last }
                for span in spans[..<count].suffix(2)
                where span.message != zone.message && zone.first < span.last {
                    if zone.first < zone.last && zone.message < span.message { continue }
                    reportStale(span, overwrittenBy: zone)
                }
            }
        }
    }

    private func zone(_ id: Int) -> Zone? {
        let message = messages[id]
        if message.isRepeated || message.outcome == .fail { return nil }
        let written = message.effectiveUntil
        guard let read = reads[id] else {
            if written == never { return nil }
            return Zone(message: id, first: written, last: message.invoked, proofEvents: [])
        }
        let isAsked = read.asked > message.invoked
        return Zone(
            message: id, first: min(written, read.first),
            last: isAsked ? read.asked : message.invoked,
            proofEvents: isAsked ? [read.delivered] : [])
    }

    private mutating func reportStale(_ old: Zone, overwrittenBy new: Zone) {
        report.add(
            .retained,
            "\(messages[old.message].publish.id) was read from its topic after "
                + "\(messages[new.message].publish.id) had replaced it",
            [messages[old.message].invoked, old.first, messages[new.message].invoked, new.first]
                + [old.last, new.last] + old.proofEvents + new.proofEvents)
    }

    // MARK: I7

    /// Reports wills that were published although their connection had not failed.
    mutating func checkWillsPublished() {
        for connection in connections where connection.attached != never {
            guard let will = connection.will else { continue }
            report.check(.will)
            guard let seen = willDeliveries[will] else { continue }
            let id = messages[will].publish.id
            let name = clients[connection.client].name
            if let disconnect = connection.disconnect, !connection.keepsWill,
                connection.disconnectReadAt != nil
            {
                report.add(
                    .will,
                    "the will \(id) was published although \(name) disconnected normally",
                    [connection.invoked, disconnect, seen.event])
            } else if seen.event < connection.proof, !outlived(connection),
                seen.at + bounds.fence * 1_000_000 <= connection.proofAt
            {
                report.add(
                    .will, "the will \(id) was published while \(name) was connected",
                    [connection.invoked, seen.event, connection.proof])
            } else if let successor = cancellation(connection) {
                report.add(
                    .will, "the will \(id) was published although \(name) reconnected in time",
                    [connection.invoked, connections[successor].attached, seen.event])
            }
        }
    }

    /// Whether the connection stayed alive after a takeover, which is a separate violation (I6).
    private func outlived(_ connection: Connection) -> Bool {
        connection.successor.map { connections[$0].attached < connection.proof } ?? false
    }

    /// The connection that resumed the session before the will delay had passed, if any.
    private func cancellation(_ connection: Connection) -> Int? {
        guard let successor = connection.successor,
            connections[successor].session == connection.session,
            !sessions[connection.session].isDoubtful,
            connections[successor].attachedAt
                < connection.proofAt + min(connection.connect.willDelay, 1 << 32) * 1_000_000
        else { return nil }
        return successor
    }

    /// Reports wills of failed connections that were never delivered.
    mutating func checkWillsLost(_ holders: [[Holder]]) {
        for number in connections.indices {
            let connection = connections[number]
            guard let will = connection.will, isDue(number) else { continue }
            let message = messages[will]
            guard message.qos > 0, !message.publish.isEmpty else { continue }
            for filter in topics.filters(matching: message.topic) where !topics.isShared(filter) {
                for holder in holders[filter]
                where holder.subscription.held < connection.proof {
                    let pair = Pair(session: holder.session, message: will)
                    let isOwn = connection.client == sessions[holder.session].client
                    if isOwn && holder.subscription.isNoLocal { continue }
                    if receipts[pair] != nil || isExcused(will, at: holder.session) { continue }
                    let name = name(session: holder.session)
                    report.add(
                        .will, "the will \(message.publish.id) never reached \(name)",
                        [connection.invoked, holder.subscription.held, connection.ended])
                }
            }
        }
    }

    /// Whether a connection's will is due: the connection certainly failed long enough ago, and no
    /// reconnect cancelled the will.
    private func isDue(_ number: Int) -> Bool {
        let connection = connections[number]
        guard connection.attached != never, connection.disconnect == nil || connection.keepsWill
        else { return false }
        let successor = connection.successor
        let delay = min(connection.connect.willDelay, connection.connect.expiry)
        if successor != nil && delay > 0 { return false }
        let ends = successor.map { connections[$0].attachedAt } ?? latestEnd(number)
        guard let ends, delay < 1 << 32 else { return false }
        return ends + (delay + bounds.will) * 1_000_000 < time
    }
}

extension Array {
    /// The first index whose element satisfies the predicate. All later elements must satisfy it
    /// too.
    func partitioningIndex(where isBehind: (Element) -> Bool) -> Int {
        var (low, high) = (0, count)
        while low < high {
            let middle = (low + high) / 2
            if isBehind(self[middle]) { high = middle } else { low = middle + 1 }
        }
        return low
    }
}
