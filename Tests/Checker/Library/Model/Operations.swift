/// Records the requests of clients and their responses.
extension HistoryChecker {
    mutating func begin(_ publish: Publish, on connection: Int) throws(HistoryError) {
        let message = messages.count
        try add(publish, on: connection, isWill: false)
        guard publish.qos > 0 else { return }
        clients[connections[connection].client].unacknowledged.append(message)
    }

    mutating func add(
        _ publish: Publish, on connection: Int, isWill: Bool
    ) throws(HistoryError) {
        let number = messages.count
        try add(.message(number), publish.id)
        let client = connections[connection].client
        let topic = topics.topic(publish.topic, of: clients[client].tenant)
        var message = Message(
            publish: publish, isWill: isWill, tenant: clients[client].tenant, topic: topic,
            publisher: client, connection: connection, invoked: event, invokedAt: time)
        if publish.isRetained { writes[topic, default: []].append(number) }
        if !isWill && !publish.isEmpty {
            let orderingKey = OrderingKey(
                session: -1, publisher: connection, topic: topic, qos: publish.qos)
            message.previous = lastMessages.updateValue(number, forKey: orderingKey)
            // A persistent session's QoS 2 message goes through its outbox, so it is acknowledged
            // before it is routed.
            message.isDeferred =
                publish.qos == 2 && sessions[connections[connection].session].isStored
        }
        messages.append(message)
    }

    mutating func begin(_ subscribe: Subscribe, on connection: Int) throws(HistoryError) {
        let session = connections[connection].session
        let tenant = clients[connections[connection].client].tenant
        let filter = topics.filter(subscribe.filter, of: tenant)
        try add(
            Request(
                kind: .subscribe, connection: connection, invoked: event, invokedAt: time,
                owner: session, target: filter, qos: subscribe.qos), subscribe.id)
        if topics.isShared(filter) && groupsBegun[filter] == nil { groupsBegun[filter] = event }
        var row = sessions[session].subscriptions[filter] ?? []
        if row.isEmpty { sessions[session].filters.append(filter) }
        if let last = row.indices.last, row[last].ended == never {
            row[last].renewed = event
            row[last].replays.append(never)
            row[last].replayedBy = never
            row[last].keepsFlag = row[last].keepsFlag || subscribe.keepsFlag
            row[last].alwaysKeepsFlag = row[last].alwaysKeepsFlag && subscribe.keepsFlag
            row[last].mayReplay = row[last].mayReplay || subscribe.wantsRetained
            row[last].identifiers.append(subscribe.identifier)
            row[last].lowestQoS = min(row[last].lowestQoS, subscribe.qos)
            row[last].highestQoS = max(row[last].highestQoS, subscribe.qos)
            // Either value may apply for a while, so the required and the allowed deliveries then
            // differ.
            row[last].isNoLocal = row[last].isNoLocal || subscribe.isNoLocal
        } else {
            row.append(
                Subscription(
                    begun: event, renewed: event, lowestQoS: subscribe.qos,
                    highestQoS: subscribe.qos, isNoLocal: subscribe.isNoLocal,
                    wantsRetained: subscribe.wantsRetained,
                    keepsFlag: subscribe.keepsFlag, alwaysKeepsFlag: subscribe.keepsFlag,
                    mayReplay: subscribe.wantsRetained, identifiers: [subscribe.identifier]))
        }
        sessions[session].subscriptions[filter] = row
        if !sessions[session].replaying.contains(filter) {
            sessions[session].replaying.append(filter)
        }
    }

    mutating func unsubscribe(
        _ id: String, _ filter: String, on connection: Int
    ) throws(HistoryError) {
        let session = connections[connection].session
        let filter = topics.filter(filter, of: clients[connections[connection].client].tenant)
        try add(
            Request(
                kind: .unsubscribe, connection: connection, invoked: event, invokedAt: time,
                owner: session, target: filter), id)
        guard let last = sessions[session].subscriptions[filter]?.indices.last else { return }
        sessions[session].subscriptions[filter]?[last].leaving = event
    }

    mutating func revoke(_ permission: Permission) throws(HistoryError) {
        report.check(.revoked)
        let client = client(permission.client, tenant: permission.tenant)
        try add(
            Request(
                kind: .revoke, connection: -1, invoked: event, invokedAt: time, owner: client,
                target: clients[client].revocations.count), permission.id)
        clients[client].revocations.append(
            Revocation(filter: permission.filter, invoked: event))
    }

    mutating func grant(_ permission: Permission) throws(HistoryError) {
        let client = client(permission.client, tenant: permission.tenant)
        try add(
            Request(
                kind: .grant, connection: -1, invoked: event, invokedAt: time, owner: client),
            permission.id)
        for position in clients[client].revocations.indices
        where clients[client].revocations[position].filter == permission.filter
            && clients[client].revocations[position].granted == never
        {
            clients[client].revocations[position].granted = event
        }
    }

    mutating func note(_ drop: Drop) throws(HistoryError) {
        guard let message = message(drop.id) else {
            throw HistoryError("\(drop.id) is dropped before it is published")
        }
        let client = drop.client.isEmpty ? -1 : client(drop.client, tenant: drop.tenant)
        drops[Pair(session: client, message: message)] = (event, drop.reason)
    }

    // MARK: Responses

    mutating func complete(
        _ id: String, _ outcome: Outcome, qos: UInt8?, on connection: Int
    ) throws(HistoryError) {
        guard let operation = operations[Name(owner: 0, text: id)] else {
            throw HistoryError("\(id) was never started")
        }
        let answered = connectionNumbers[connection]
        switch operation {
        case .message(let number):
            guard messages[number].outcome == .open, !messages[number].isWill else {
                throw HistoryError("\(id) has an outcome already, or is a will")
            }
            messages[number].outcome = outcome
            messages[number].completed = event
            messages[number].completedAt = time
            let message = messages[number]
            checkAccepted(id, outcome, invoked: message.invoked)
            guard outcome != .unknown, answered == message.connection else { return }
            recordResponse(to: message.invoked, on: message.connection)
            prove(message.connection, message.invoked, at: message.invokedAt)
        case .request(let number):
            guard requests[number].outcome == .open else {
                throw HistoryError("\(id) has an outcome already")
            }
            requests[number].outcome = outcome
            let request = requests[number]
            // The broker does not respond to DISCONNECT.
            if request.kind != .disconnect { checkAccepted(id, outcome, invoked: request.invoked) }
            complete(request, outcome, qos: qos)
            guard outcome != .unknown, request.connection >= 0 else { return }
            recordResponse(to: request.invoked, on: request.connection)
            prove(request.connection, request.invoked, at: request.invokedAt)
        }
    }

    /// A response proves that the broker has handled the connection's earlier packets.
    private mutating func recordResponse(to invoked: Int, on connection: Int) {
        connections[connection].answered = max(connections[connection].answered, invoked)
        let session = connections[connection].session
        for filter in sessions[session].replaying {
            guard let row = sessions[session].subscriptions[filter],
                row.last?.replays.last ?? never < invoked
            else { continue }
            sessions[session].subscriptions[filter]?[row.count - 1].replayedBy = event
            sessions[session].replaying.removeAll { $0 == filter }
        }
    }

    private mutating func complete(_ request: Request, _ outcome: Outcome, qos: UInt8?) {
        switch request.kind {
        case .subscribe: completeSubscribe(request, outcome, qos: qos ?? request.qos)
        case .unsubscribe: completeUnsubscribe(request, outcome)
        case .disconnect:
            if outcome == .ok { connections[request.connection].disconnectReadAt = time }
        case .revoke:
            guard outcome == .ok else { return }
            clients[request.owner].revocations[request.target].completed = event
            clients[request.owner].revocations[request.target].completedAt = time
        case .grant: break
        }
    }

    private mutating func completeSubscribe(_ request: Request, _ outcome: Outcome, qos: UInt8) {
        guard var row = sessions[request.owner].subscriptions[request.target],
            let last = row.indices.last, row[last].begun <= request.invoked
        else { return }
        // Responses arrive in request order.
        if outcome != .unknown, let position = row[last].replays.firstIndex(of: never) {
            row[last].replays[position] = event
        }
        switch outcome {
        case .ok:
            row[last].lowestQoS = min(row[last].lowestQoS, qos)
            let isAfterLeaving = row[last].leaving != never && row[last].leaving < request.invoked
            if isAfterLeaving { row[last].leaving = never }
            if row[last].held == never || isAfterLeaving { row[last].held = event }
        case .fail where row[last].begun == request.invoked && row[last].renewed == request.invoked:
            row[last].ended = request.invoked
        case .fail, .unknown, .open: break
        }
        sessions[request.owner].subscriptions[request.target] = row
    }

    private mutating func completeUnsubscribe(_ request: Request, _ outcome: Outcome) {
        guard var row = sessions[request.owner].subscriptions[request.target],
            let last = row.indices.last, row[last].leaving == request.invoked
        else { return }
        switch outcome {
        case .ok where row[last].renewed < request.invoked: row[last].ended = event
        case .fail: row[last].leaving = never
        case .ok, .unknown, .open: break
        }
        sessions[request.owner].subscriptions[request.target] = row
    }
}
