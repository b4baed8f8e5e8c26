/// What is judged at the end, settled or not, because later events decide (I4, I7, I10).
extension HistoryChecker {
    // MARK: I10

    /// A second member may get a message only if the first had gone without acknowledging it.
    mutating func judgeGroupRepeats() {
        for again in groupRepeats {
            let pair = Pair(session: again.first, message: again.message)
            let message = messages[again.message]
            // With a leader go its leases: what a member holds with QoS 1 may be leased again.
            if bounds.fence > 0, again.qos < 2, message.qos > 0 { continue }
            guard let receipt = receipts[pair], !message.isRenewed,
                message.qos == 2 || !message.isRepeated
            else { continue }
            let first = connections[again.firstConnection]
            let second = connections[again.secondConnection]
            // The first must have lived when the second got it, or have had its acknowledgement
            // read. What is read from a connection that is over may have been sent long before.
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

    /// The time in which a topic certainly held a message, or in which it may have been written.
    private struct Zone {
        let message: Int
        /// The first event by which it was written.
        let first: Int
        /// The last event at which it was yet to be written, or was read later.
        let last: Int
        let story: [Int]
    }

    /// A register whose values are all different is linearizable if no value was certainly in force
    /// at two moments with another certainly written between them.
    mutating func judgeRegisters() {
        for topic in writes.keys.sorted() {
            let zones = (writes[topic] ?? []).compactMap(zone)
            let spans = zones.filter { $0.first < $0.last }.sorted { $0.first < $1.first }
            guard !spans.isEmpty else { continue }
            for zone in zones {
                // Spans do not overlap, or are reported: the last to begin before is the one.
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
            return Zone(message: id, first: written, last: message.invoked, story: [])
        }
        let isAsked = read.asked > message.invoked
        return Zone(
            message: id, first: min(written, read.first),
            last: isAsked ? read.asked : message.invoked, story: isAsked ? [read.delivered] : [])
    }

    private mutating func reportStale(_ old: Zone, overwrittenBy new: Zone) {
        report.add(
            .retained,
            "\(messages[old.message].publish.id) was read from its topic after "
                + "\(messages[new.message].publish.id) had replaced it",
            [messages[old.message].invoked, old.first, messages[new.message].invoked, new.first]
                + [old.last, new.last] + old.story + new.story)
    }

    // MARK: I7

    /// Wills that came although their connection had not failed.
    mutating func judgeWillsPublished() {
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

    /// Whether it lived on behind a takeover: a fault of its own (I6).
    private func outlived(_ connection: Connection) -> Bool {
        connection.successor.map { connections[$0].attached < connection.proof } ?? false
    }

    /// The connection that came back to the session before the will's delay was over.
    private func cancellation(_ connection: Connection) -> Int? {
        guard let successor = connection.successor,
            connections[successor].session == connection.session,
            !sessions[connection.session].isDoubtful,
            connections[successor].attachedAt
                < connection.proofAt + min(connection.connect.willDelay, 1 << 32) * 1_000_000
        else { return nil }
        return successor
    }

    /// Wills of failed connections that did not come.
    mutating func judgeWillsLost(_ holders: [[Holder]]) {
        for number in connections.indices {
            let connection = connections[number]
            guard let will = connection.will, isDue(number) else { continue }
            let message = messages[will]
            guard message.qos > 0, !message.publish.isEmpty else { continue }
            for filter in topics.filters(matching: message.topic) where !topics.isShared(filter) {
                for holder in holders[filter]
                where holder.subscription.held < connection.proof {
                    let pair = Pair(session: holder.session, message: will)
                    if receipts[pair] != nil || isExcused(will, at: holder.session) { continue }
                    let name = name(session: holder.session)
                    report.add(
                        .will, "the will \(message.publish.id) never reached \(name)",
                        [connection.invoked, holder.subscription.held, connection.ended])
                }
            }
        }
    }

    /// Whether a connection has certainly failed, long enough ago, and nobody came back for it.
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
    /// The first index whose element meets a condition that all behind it meet too.
    func partitioningIndex(where isBehind: (Element) -> Bool) -> Int {
        var (low, high) = (0, count)
        while low < high {
            let middle = (low + high) / 2
            if isBehind(self[middle]) { high = middle } else { low = middle + 1 }
        }
        return low
    }
}
