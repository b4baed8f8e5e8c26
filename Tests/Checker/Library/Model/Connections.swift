/// Checks connections, their sessions and the ownership of client IDs (I6, I9).
extension HistoryChecker {
    mutating func begin(_ connect: Connect, as number: Int) throws(HistoryError) {
        guard number > 0, connectionNumbers[number] == nil else {
            throw HistoryError("connection \(number) is used twice, or 0")
        }
        let client = client(connect.client, tenant: connect.tenant)
        let connection = connections.count
        connectionNumbers[number] = connection
        connections.append(
            Connection(
                client: client, connect: connect, invoked: event, invokedAt: time, proof: event,
                proofAt: time))
        clients[client].unanswered.append(connection)
        if connect.isClean || connect.expiry != .max { clients[client].keepsSession = false }
        guard let will = connect.will else { return }
        connections[connection].will = messages.count
        try add(will, on: connection, isWill: true)
    }

    mutating func refuse(_ connection: Int) throws(HistoryError) {
        guard connections[connection].attached == never else {
            throw HistoryError("refused after CONNACK")
        }
        checkEnd(of: connection)
        connections[connection].ended = event
        connections[connection].endedAt = time
        clients[connections[connection].client].unanswered.removeAll { $0 == connection }
    }

    /// Records that a connection has closed. The outcome of a CONNECT without a CONNACK remains
    /// unknown.
    mutating func end(_ connection: Int) {
        checkEnd(of: connection)
        connections[connection].ended = event
        connections[connection].endedAt = time
        clients[connections[connection].client].open.removeAll { $0 == connection }
    }

    mutating func disconnect(
        _ connection: Int, _ id: String, keepsWill: Bool
    ) throws(HistoryError) {
        connections[connection].disconnect = event
        connections[connection].keepsWill = keepsWill
        try add(
            Request(kind: .disconnect, connection: connection, invoked: event, invokedAt: time), id)
    }

    mutating func attach(_ number: Int, isResumed: Bool) throws(HistoryError) {
        let connection = connections[number]
        guard connection.attached == never else { throw HistoryError("a second CONNACK") }
        let client = connection.client
        clients[client].unanswered.removeAll { $0 == number }
        let isDisturbed = isDisturbed(number)
        let keepsSession = clients[client].keepsSession
        if !isDisturbed || keepsSession && !isResumed {
            checkSession(number, isResumed: isResumed)
        }
        if isResumed && connection.connect.isClean {
            report.add(
                .sessionExpiry,
                "\(clients[client].name) requested a clean start but resumed a session",
                [connection.invoked, event])
        }
        resend(of: client, isResumed: isResumed && !isDisturbed)
        connections[number].session = session(
            number, isResumed: isResumed, isDisturbed && !keepsSession)
        connections[number].attached = event
        connections[number].attachedAt = time
        if let latest = clients[client].latest {
            connections[latest].successor = number
            report.check(.oneConnection)
        }
        clients[client].latest = number
        clients[client].open.append(number)
    }

    /// Whether another CONNECT of the same client may have taken effect unobserved, before or after
    /// this one.
    private mutating func isDisturbed(_ number: Int) -> Bool {
        let connection = connections[number]
        forgetUnanswered(of: connection.client, at: connection.invokedAt)
        if let latest = clients[connection.client].latest,
            connections[latest].attached > connection.invoked
        {
            return true
        }
        return !clients[connection.client].unanswered.isEmpty
    }

    /// Forgets the CONNECTs without a CONNACK that can no longer take effect, because
    /// `bounds.limbo` has passed.
    mutating func forgetUnanswered(of client: Int, at moment: UInt64) {
        clients[client].unanswered.removeAll {
            let endedAt = connections[$0].endedAt
            return endedAt != .max && endedAt + bounds.limbo * 1_000_000 < moment
        }
    }

    /// Returns the session that a connection is attached to, creating it unless it is resumed.
    private mutating func session(_ number: Int, isResumed: Bool, _ isDoubtful: Bool) -> Int {
        let connection = connections[number]
        guard isResumed, let session = clients[connection.client].session else {
            sessions.append(
                Session(
                    client: connection.client, expiry: connection.connect.expiry,
                    isDoubtful: isDoubtful))
            if let old = clients[connection.client].session { sessions[old].replaced = event }
            clients[connection.client].session = sessions.count - 1
            return sessions.count - 1
        }
        if isDoubtful || !sessions[session].isStored { doubtSubscriptions(of: session) }
        sessions[session].expiry = connection.connect.expiry
        sessions[session].isDoubtful = isDoubtful
        return session
    }

    private mutating func doubtSubscriptions(of session: Int) {
        for filter in sessions[session].filters {
            let last = (sessions[session].subscriptions[filter]?.count ?? 0) - 1
            sessions[session].subscriptions[filter]?[last].held = never
        }
    }

    /// Marks the client's unacknowledged publishes as possibly resent. A new session does not know
    /// the old packet IDs, so it cannot deduplicate them.
    private mutating func resend(of client: Int, isResumed: Bool) {
        for message in clients[client].unacknowledged where messages[message].outcome == .open {
            messages[message].isRepeated = true
            if !isResumed { messages[message].isRenewed = true }
        }
        clients[client].unacknowledged.removeAll { messages[$0].outcome != .open }
    }

    // MARK: I9

    private mutating func checkSession(_ number: Int, isResumed: Bool) {
        let client = connections[number].client
        guard let session = clients[client].session, let last = clients[client].latest else {
            if isResumed {
                report.add(
                    .sessionExpiry, "\(clients[client].name) resumed a session that it never had",
                    [connections[number].invoked, event])
            }
            return
        }
        if isResumed {
            checkLateExpiry(number, after: last, of: session)
        } else if !connections[number].connect.isClean && sessions[session].isStored {
            checkEarlyExpiry(number, after: last, of: session)
        }
    }

    private mutating func checkEarlyExpiry(_ number: Int, after last: Int, of session: Int) {
        report.check(.sessionExpiry)
        let before = connections[last]
        let expiry = sessions[session].expiry
        guard expiry == .max || time - before.proofAt < expiry * 1_000_000 else { return }
        report.add(
            .sessionExpiry,
            "the session of \(name(session: session)) is gone although it had not expired",
            [before.invoked, before.attached, before.proof, connections[number].invoked, event])
    }

    private mutating func checkLateExpiry(_ number: Int, after last: Int, of session: Int) {
        report.check(.sessionExpiry)
        let expiry = sessions[session].expiry
        guard expiry != .max, let end = latestEnd(last) else { return }
        let limit = end + (expiry + bounds.expiry) * 1_000_000
        guard limit < connections[number].invokedAt else { return }
        let before = connections[last]
        report.add(
            .sessionExpiry,
            "the session of \(name(session: session)) was resumed long after it had expired",
            [before.invoked, before.disconnect ?? before.ended, connections[number].invoked, event])
    }

    /// The time by which the broker must have detected that a connection closed, or nil if there is
    /// no such bound.
    func latestEnd(_ number: Int) -> UInt64? {
        let connection = connections[number]
        if let readAt = connection.disconnectReadAt { return readAt }
        let keepAlive = connection.connect.keepAlive
        guard connection.endedAt != .max, keepAlive > 0 else { return nil }
        return connection.endedAt + keepAlive * 1_500_000
    }

    // MARK: I6

    /// Records that the broker responded to a packet that was sent at event `proof`, which proves
    /// that the connection was alive then.
    mutating func prove(_ number: Int, _ proof: Int, at proofAt: UInt64) {
        guard proof > connections[number].proof else { return }
        connections[number].proof = proof
        connections[number].proofAt = proofAt
        let client = connections[number].client
        guard let latest = clients[client].latest else { return }
        if latest != number { checkOwner(number, against: latest) }
        guard clients[client].open.count > 1 else { return }
        for other in clients[client].open where other != number && other != latest {
            checkOwner(number, against: other)
        }
    }

    /// Reports a violation if two connections were both alive after both were attached, or if a
    /// connection was alive after it was taken over.
    private mutating func checkOwner(_ number: Int, against other: Int) {
        let (this, that) = (connections[number], connections[other])
        let both = max(this.attached, that.attached)
        let isTakenOver = that.invoked > this.attached
        guard this.proof > both, this.invoked < that.attached else { return }
        guard isTakenOver || that.proof > both else { return }
        let rival = isTakenOver ? that.attached : that.proof
        report.add(
            .oneConnection, "\(clients[this.client].name) has two live connections",
            [this.attached, that.attached, rival, this.proof, event])
    }
}
