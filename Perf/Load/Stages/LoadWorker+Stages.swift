import Base
import EventLoops
import MQTT

/// What the stages of a scenario do to the clients of one loop.
extension LoadWorker {
    /// No window of a scenario is large enough to use it.
    static let birthID = UInt16.max
    /// A client tries again if it waits this long for CONNACK or SUBACK.
    private static let handshakeNanoseconds: UInt64 = 30_000_000_000
    /// After this many failures in a row, or this long in one attempt, a client cannot connect.
    private static let hopeless = (attempts: UInt8(3), nanoseconds: UInt64(10_000_000_000))

    func direct(_ action: ClientAction, _ number: Int, _ indices: Range<Int>, perSecond: Double) {
        let group = groups + number
        for offset in 0..<Int(group.pointee.clientCount) {
            let client = clients + Int(group.pointee.clientBase) + offset
            guard indices.contains(Int(client.pointee.index)) else { continue }
            noteGivingUp(client, on: action)
            switch action {
            case .connect, .register, .forget:
                if client.pointee.phase == .silent { close(client, isAbrupt: true) }
                if client.pointee.phase != .ready { client.pointee.isVisiting = action != .connect }
                setWanted(client, true)
            case .disconnect, .drop, .reconnect:
                // A client between its messages has no connection to drop.
                if action == .reconnect, client.pointee.connectsPerMessage,
                    client.pointee.phase == .idle
                {
                    continue
                }
                close(client, isAbrupt: action != .disconnect)
                setWanted(client, action == .reconnect && client.pointee.isWanted)
            case .stall, .resume:
                client.pointee.isStalled = action == .stall
                if client.pointee.phase == .ready { applyStall(client) }
                resumeReading(client)
            case .silence: silence(client)
            case .broadcast: break
            }
        }
        if action == .broadcast { broadcast(group, indices) }
        guard action.opens else { return }
        (group.pointee.forgets, group.pointee.openNext) = (action == .forget, 0)
        group.pointee.openStep = perSecond > 0 ? 1e9 / perSecond : 0
        group.pointee.openStart = clock
    }

    func recall(_ number: Int) {
        let group = groups + number
        for offset in 0..<Int(group.pointee.clientCount) {
            let client = clients + Int(group.pointee.clientBase) + offset
            guard client.pointee.hasSubscribed, !client.pointee.isWanted else { continue }
            if client.pointee.phase == .silent { close(client, isAbrupt: true) }
            client.pointee.isRecalled = true
            client.pointee.isVisiting = false
            ledger?.recall(client.pointee)
            setWanted(client, true)
        }
        group.pointee.openNext = 0
        group.pointee.openStep = 0
    }

    func endRecall() {
        for position in 0..<clientCount
        where clients[position].isRecalled && clients[position].phase != .ready {
            close(clients + position, isAbrupt: true)
            setWanted(clients + position, false)
            note("a member could not return, so what it may hold is excused", clients + position)
        }
    }

    /// The message is not lost, but the scenario's own stages would never have received it.
    @inline(never)
    func countStranded(_ client: UnsafeMutablePointer<LoadClient>) {
        count(.excused, client)
        note("a message was kept for a member that had left, and counts as excused", client)
    }

    /// A final `disconnect` must not hide that the broker has stopped accepting clients.
    private func noteGivingUp(_ client: UnsafeMutablePointer<LoadClient>, on action: ClientAction) {
        let hasGivenUp: Bool
        switch action {
        case .connect, .register, .forget: hasGivenUp = false
        case .disconnect, .drop, .silence:
            guard client.pointee.isPending else { return }
            let isWaiting = client.pointee.phase != .idle && client.pointee.phase != .closing
            hasGivenUp =
                client.pointee.attempts >= Self.hopeless.attempts
                || isWaiting && clock > client.pointee.since + Self.hopeless.nanoseconds
        case .reconnect, .stall, .resume, .broadcast: return
        }
        guard client.pointee.hasGivenUp != hasGivenUp else { return }
        client.pointee.hasGivenUp = hasGivenUp
        ledger?.tallies[Int(client.pointee.group)][.absent] += hasGivenUp ? 1 : -1
    }

    /// Leaves the connection for the broker to close. An attempt to connect is abandoned.
    private func silence(_ client: UnsafeMutablePointer<LoadClient>) {
        if client.pointee.phase == .ready {
            client.pointee.phase = .silent
            state.pointee.counters.ready -= 1
            ledger?.stopWaiting(client.pointee, now: loop.now)
        } else if client.pointee.phase != .silent {
            close(client, isAbrupt: true)
        }
        setWanted(client, false)
    }

    private func broadcast(_ group: UnsafeMutablePointer<GroupState>, _ indices: Range<Int>) {
        for index in range(of: group.pointee)
        where indices.contains(Int(clients[Int(publishers[index].client)].index)) {
            group.pointee.isPublishing = true
            publishers[index].due += 1
            activate(Int32(index))
        }
    }

    func setWanted(_ client: UnsafeMutablePointer<LoadClient>, _ isWanted: Bool) {
        client.pointee.isWanted = isWanted
        setPending(client, isWanted && client.pointee.phase != .ready)
    }

    func setPending(_ client: UnsafeMutablePointer<LoadClient>, _ isPending: Bool) {
        guard client.pointee.isPending != isPending else { return }
        client.pointee.isPending = isPending
        exchange.pending.add(Int(client.pointee.group), isPending ? 1 : .max)
        ledger?.tallies[Int(client.pointee.group)][.absent] += isPending ? 1 : -1
    }

    /// The client has become ready.
    func enterScenario(_ client: UnsafeMutablePointer<LoadClient>) {
        count(.connects, client)
        ledger?.subscribe(client.pointee, now: Instant(nanoseconds: clock))
        setWanted(client, !client.pointee.isVisiting)
        if client.pointee.isVisiting { return close(client, isAbrupt: false) }
        applyStall(client)
        if client.pointee.connectsPerMessage { disconnectIfDone(client) }
    }

    private func applyStall(_ client: UnsafeMutablePointer<LoadClient>) {
        if client.pointee.isStalled {
            loop.pauseReading(client.pointee.connection)
            ledger?.stopWaiting(client.pointee, now: loop.now)
        } else {
            ledger?.startWaiting(client.pointee, now: loop.now)
        }
    }

    /// The client's connection has ended.
    func leaveScenario(_ position: Int) {
        let client = clients[position]
        state.pointee.downloads[position] = nil
        ledger?.stopWaiting(client, now: loop.now)
        if plan.groups[Int(client.group)].cleanStart { ledger?.leave(client, now: loop.now) }
    }

    func advanceLedger() {
        guard let ledger else { return }
        ledger.ageMessages(
            of: UnsafeBufferPointer(start: publishers, count: publisherCount),
            refused: state.pointee.refused, now: loop.now)
        ledger.removeEndedMembers(now: loop.now)
    }

    func prepareAudit() {
        advanceLedger()
        for client in UnsafeBufferPointer(start: clients, count: clientCount) {
            ledger?.demandOverdue(client, now: loop.now)
            // The queue of a client that a stage has disconnected cannot be checked.
            if !client.isWanted { ledger?.leave(client, now: loop.now) }
        }
    }

    func reportStarved() {
        for group in plan.groups.indices where !plan.groups[group].subscriptions.isEmpty {
            guard let isStarved = ledger?.isStarved(group, now: loop.now) else { continue }
            exchange.starved.withLock { $0[group] = isStarved && $0[group] != false }
        }
    }

    func endSlowHandshakes() {
        let now = clock
        for position in 0..<clientCount
        where clients[position].isPending
            && now - clients[position].since > Self.handshakeNanoseconds
        {
            guard [.upgrading, .handshake, .subscribing].contains(clients[position].phase) else {
                continue
            }
            refuse(clients + position, "no CONNACK or SUBACK in time")
        }
    }

    func announce(_ birth: StatusMessage, _ client: UnsafeMutablePointer<LoadClient>) {
        let values = plan.groups[Int(client.pointee.group)].values(
            Int(client.pointee.index), plan.target, &state.pointee.random)
        let (topic, payload) = (
            birth.topic.text(values, &state.pointee.random),
            birth.payload.text(values, &state.pointee.random)
        )
        let fields = PublishFields(
            version: version(client), qos: birth.qos, dup: false, retain: birth.retain,
            packetID: birth.qos == .atMostOnce ? 0 : Self.birthID, topicAlias: 0, messageExpiry: nil
        )
        send(client) {
            PublishEncoding.encode(
                fields, topic: topic, forwarded: [], subscriptionIDs: [], payload: payload,
                into: &$0)
        }
    }

    func finishBirth(
        _ client: UnsafeMutablePointer<LoadClient>, _ type: PacketType, _ packet: AckPacket
    ) {
        if packet.reasonCode.isFailure {
            return note("birth message refused: \(packet.reasonCode)", client)
        }
        if type == .pubrec { acknowledge(.pubrel, Self.birthID) }
    }

    func count(_ kind: GroupTally.Count, _ client: UnsafeMutablePointer<LoadClient>) {
        if client.pointee.isRecalled, kind.isByStage { return }
        count(kind, of: Int(client.pointee.group))
    }

    func count(_ kind: GroupTally.Count, of group: Int) {
        guard let ledger else { return }
        ledger.tallies[group][kind] += 1
        state.pointee.stages.count(kind, of: group)
    }

    /// A delivery counts for its subscriber's group, and for its kind of message.
    @inline(__always)
    func tallyDelivery(
        _ stamp: MessageStamp, to group: Int, _ ledger: ScenarioLedger, _ now: UInt64
    ) {
        ledger.tallies[group].received += 1
        state.pointee.stages.recordDelivery(to: group, due: stamp.intended, now: now)
        guard let kind = ledger.kind(of: stamp.stream) else { return }
        ledger.tallies[kind].received += 1
        state.pointee.stages.recordDelivery(to: kind, due: stamp.intended, now: now)
    }

    /// The broker has given its last response to a publish.
    func tallyResponse(
        to publisher: UnsafeMutablePointer<Publisher>, isRefused: Bool, due: UInt64, _ now: UInt64
    ) {
        guard let ledger else { return }
        let group = Int(publisher.pointee.group)
        guard !isRefused else { return count(.refused, of: group) }
        ledger.tallies[group].acknowledged += 1
        state.pointee.stages.recordAcknowledgement(to: group, due: due, now: now)
    }

    func note(_ failure: String, _ client: UnsafeMutablePointer<LoadClient>) {
        exchange.note(
            ledger == nil ? failure : "\(plan.groups[Int(client.pointee.group)].name): \(failure)")
    }
}
