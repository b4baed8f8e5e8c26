import Base
import EventLoops
import MQTT
import WebSocket

/// The life cycle of a client: rate-limited connecting, the MQTT handshake, subscribing, closing
/// and retrying.
extension LoadWorker {
    /// Opens the clients that are due, up to the plan's limit on concurrent connection attempts.
    func openDue(_ now: UInt64) {
        for number in plan.groups.indices {
            let group = groups + number
            while group.pointee.openNext < group.pointee.clientCount,
                state.pointee.openingCount < plan.openingMax
            {
                let position = Int(group.pointee.clientBase + group.pointee.openNext)
                if ledger != nil, !clients[position].isPending {
                    group.pointee.openNext += 1
                    continue
                }
                let ordinal = plan.shard.ordinal(
                    of: Int(clients[position].index), among: Int(group.pointee.total))
                let wait = group.pointee.openStep * Double(ordinal)
                let due = group.pointee.openStart &+ UInt64(wait)
                guard due <= now else {
                    loop.requestTurn(by: Instant(nanoseconds: due))
                    break
                }
                // The previous connection is closing. Wait for its close event, which follows
                // shortly.
                if clients[position].phase == .closing {
                    loop.requestTurn()
                    break
                }
                group.pointee.openNext += 1
                if clients[position].phase == .idle { open(position) }
            }
        }
    }

    /// Retries a client, regardless of the limit on concurrent connection attempts.
    func reopen(_ position: Int) {
        guard ledger == nil || clients[position].isWanted else { return }
        if !state.pointee.isFinishing, clients[position].phase == .idle { open(position) }
    }

    private func open(_ position: Int) {
        let client = clients + position
        let (target, contexts) = (
            plan.target(of: Int(client.pointee.group)), tls[Int(client.pointee.group)]
        )
        let index = Int(client.pointee.index)
        var options = ConnectOptions()
        options.timeout = target.connectTimeout
        let offsetInShare = index - plan.share(of: Int(client.pointee.group)).lowerBound
        options.tls = contexts.isEmpty ? nil : contexts[offsetInShare % contexts.count]
        options.serverName = target.serverName
        if !target.sources.isEmpty {
            options.source = PeerAddress(target.sources[index % target.sources.count], port: 0)
        }
        client.pointee.since = clock
        client.pointee.phase = .opening
        client.pointee.frames = ServerFrameWindow()
        state.pointee.openingCount += 1
        // A ticket is offered once, so a client whose ticket fails makes a full handshake next.
        let ticket = state.pointee.tickets.removeValue(forKey: position)
        switch loop.connect(to: address(of: client.pointee), options, resuming: ticket) {
        case .started(let id):
            client.pointee.connection = id
            loop.setSlot(id, Int32(position))
            if ledger != nil { limitReceiveBuffer(client) }
        case .failed(let failure): failedToConnect(position, failure)
        }
    }

    /// The broker address of the client's current attempt.
    private func address(of client: LoadClient) -> ListenerAddress {
        let addresses = plan.target(of: Int(client.group)).addresses
        let offset = plan.groups[Int(client.group)].addressOffset
        return addresses[(Int(client.index) + offset + Int(client.openings)) % addresses.count]
    }

    func connectFailed(_ connection: ConnectionID, _ failure: ConnectFailure) {
        let position = loop.slot(of: connection)
        if position >= 0 { failedToConnect(Int(position), failure) }
    }

    private func failedToConnect(_ position: Int, _ failure: ConnectFailure) {
        failed(position, "\(failure) (\(address(of: clients[position]).text))")
    }

    /// Handles a client that failed to become ready or lost its connection.
    private func failed(_ position: Int, _ reason: String?) {
        let client = clients + position
        let wasReady = client.pointee.phase == .ready
        let wasWanted = client.pointee.phase != .closing && client.pointee.phase != .silent
        if wasWanted, !wasReady { state.pointee.openingCount -= 1 }
        client.pointee.phase = .idle
        client.pointee.connection = .none
        guard wasWanted else {
            if client.pointee.connectsPerMessage, !client.pointee.isPending {
                forEachPublisher(of: client) { activate($0) }
            } else if client.pointee.isWanted {
                retry(position)
            }
            return
        }
        if let reason { note(reason, client) }
        if wasReady {
            state.pointee.counters.lost += 1
            count(.disconnects, client)
            setPending(client, client.pointee.isWanted)
        } else {
            state.pointee.counters.openFailures += 1
            count(.failedConnects, client)
            client.pointee.openings &+= 1
        }
        guard
            ledger == nil
                ? Int(client.pointee.attempts) < plan.target.retries : client.pointee.isWanted,
            !state.pointee.isFinishing
        else {
            state.pointee.counters.abandoned += 1
            return
        }
        if client.pointee.attempts < .max { client.pointee.attempts += 1 }
        retry(position)
    }

    private func retry(_ position: Int) {
        let doublings = ledger == nil ? 0 : min(max(Int(clients[position].attempts) - 1, 0), 3)
        // Add jitter, so that clients that were disconnected together do not reconnect together.
        let delay = plan.target.retryDelay.nanoseconds << doublings
        let chance = Int64(state.pointee.random.below(Int(max(delay, 1))))
        _ = loop.schedule(
            at: loop.now + .nanoseconds(delay / 2 + chance), token: UInt64(position))
    }

    // MARK: Handshake

    func connected(_ connection: ConnectionID) {
        let position = Int(loop.slot(of: connection))
        guard position >= 0 else { return }
        let client = clients + position
        let now = clock
        state.pointee.opening.record(now &- client.pointee.since)
        client.pointee.since = now
        let target = plan.target(of: Int(client.pointee.group))
        if !Swift.exchange(&groups[Int(client.pointee.group)].hasNotedTLS, with: true),
            let agreed = loop.tlsParameters(of: connection)
        {
            let text = "\(agreed.version), \(agreed.cipher), group \(agreed.group ?? "none")"
            exchange.negotiated.withLock { _ = $0.insert(text) }
        }
        if target.resumesTLS, loop.tlsParameters(of: connection)?.isResumed == true {
            count(.resumedHandshakes, client)
        }
        if let path = target.webSocketPath {
            client.pointee.phase = .upgrading
            state.pointee.scratch.removeAll()
            ClientFrameEncoder.appendRequest(
                path: path, host: target.serverName, key: Self.upgradeKey,
                subprotocols: target.version == .v31 ? "mqttv3.1" : "mqtt",
                to: &state.pointee.scratch)
            loop.append(connection, state.pointee.scratch.bytes)
        } else {
            sendConnect(client)
        }
    }

    /// The key only lets the server prove that it read the request, so a constant is harmless.
    private static let upgradeKey = Array("YXB1cy1wZXJmIGtleSAxMg==".utf8)

    /// Parses the response to the WebSocket upgrade. Returns the number of bytes consumed, or nil
    /// while the response is incomplete. A rejection closes the connection.
    func takeUpgrade(
        _ client: UnsafeMutablePointer<LoadClient>, _ bytes: UnsafeMutableRawBufferPointer
    ) -> Int? {
        let end = Array("\r\n\r\n".utf8)
        guard bytes.count >= end.count,
            let length = (0...bytes.count - end.count).first(where: {
                bytes[$0..<$0 + end.count].elementsEqual(end)
            })
        else {
            if bytes.count > 16 * 1024 { refuse(client, "WebSocket upgrade response too long") }
            return nil
        }
        let text = String(decoding: bytes[..<length], as: UTF8.self)
        let accept = String(
            decoding: UpgradeEncoder.acceptKey(for: Self.upgradeKey), as: UTF8.self)
        guard text.hasPrefix("HTTP/1.1 101"), text.contains(accept) else {
            refuse(client, "WebSocket upgrade refused: " + text.prefix { $0 != "\r\n" })
            return nil
        }
        sendConnect(client)
        return length + end.count
    }

    private func sendConnect(_ client: UnsafeMutablePointer<LoadClient>) {
        let group = plan.groups[Int(client.pointee.group)]
        let values = group.values(
            Int(client.pointee.index), plan.target, &state.pointee.random)
        let forgets = groups[Int(client.pointee.group)].forgets
        let target = group.target ?? plan.target
        var packet = ConnectPacket(
            version: target.version, cleanStart: group.cleanStart || forgets,
            keepAlive: target.keepAlive, clientID: values.clientID)
        if target.username != nil || !target.logins.isEmpty { packet.username = values.username }
        packet.password = target.password.map {
            target.expandsSecrets
                ? TextPattern($0).text(values, &state.pointee.random) : Array($0.utf8)
        }
        if !target.logins.isEmpty {
            packet.password = Array(target.logins[Int(client.pointee.index)].password.utf8)
        }
        if let will = group.will, !forgets {
            packet.will = WillMessage(
                topic: will.topic.text(values, &state.pointee.random),
                payload: will.payload.text(values, &state.pointee.random), qos: will.qos,
                retain: will.retain)
        }
        if group.guessesPasswords { packet.password = Array("\(state.pointee.random.next())".utf8) }
        packet.properties.sessionExpiryInterval = forgets ? 0 : group.sessionExpiry
        client.pointee.phase = .handshake
        client.pointee.since = clock
        send(client) { packet.encode(into: &$0) }
    }

    private static let loginRefusals: [ReasonCode] = [
        .clientIdentifierNotValid, .badUserNameOrPassword, .notAuthorized, .banned,
    ]

    /// Handles CONNACK.
    func handleConnack(_ client: UnsafeMutablePointer<LoadClient>, _ packet: ConnackPacket) {
        guard client.pointee.phase == .handshake else {
            return refuse(client, "unexpected CONNACK")
        }
        guard packet.reasonCode == .success else {
            if Self.loginRefusals.contains(packet.reasonCode) {
                state.pointee.counters.loginsRefused += 1
                count(.refusedLogins, client)
                setWanted(client, false)
            }
            return refuse(client, "CONNECT refused: \(packet.reasonCode)")
        }
        let now = clock
        state.pointee.connack.record(now &- client.pointee.since)
        if ledger != nil, !client.pointee.isRecalled {
            state.pointee.stages.recordConnack(
                to: Int(client.pointee.group), sent: client.pointee.since, now: now)
        }
        client.pointee.since = now
        if packet.sessionPresent { state.pointee.counters.sessionsPresent += 1 }
        if !packet.sessionPresent {
            client.pointee.receivedIDs.free()
            client.pointee.receivedIDs = PacketIDBits()
        }
        let group = plan.groups[Int(client.pointee.group)]
        if (group.target ?? plan.target).resumesTLS {
            state.pointee.tickets[client - clients] = loop.tlsTicket(of: client.pointee.connection)
        }
        let forgets = groups[Int(client.pointee.group)].forgets
        if !forgets {
            // The birth message takes one place in the broker's window.
            let room = Int(packet.properties.receiveMaximum) - (group.birth == nil ? 0 : 1)
            resumePublishers(client, receiveMaximum: room, hasSession: packet.sessionPresent)
            if let birth = group.birth, !client.pointee.isRecalled { announce(birth, client) }
            if !group.cleanStart, client.pointee.hasSubscribed, !packet.sessionPresent {
                count(.lostSessions, client)
            }
        }
        if !packet.sessionPresent { client.pointee.hasSubscribed = false }
        // A session left by an earlier run may have different filters, or none.
        let isSubscribed = packet.sessionPresent && client.pointee.hasSubscribed
        if group.subscriptions.isEmpty || isSubscribed || forgets {
            return becomeReady(client)
        }
        client.pointee.phase = .subscribing
        subscribe(client, group)
    }

    private func becomeReady(_ client: UnsafeMutablePointer<LoadClient>) {
        client.pointee.phase = .ready
        client.pointee.attempts = 0
        client.pointee.hasPublished = false
        client.pointee.openings &+= 1
        state.pointee.openingCount -= 1
        state.pointee.counters.ready += 1
        state.pointee.counters.opened += 1
        forEachPublisher(of: client) { activate($0) }
        if ledger != nil { enterScenario(client) }
    }

    // MARK: Subscribing

    /// The maximum number of filters in one SUBSCRIBE.
    private static let filtersMax = 50

    private func subscribe(_ client: UnsafeMutablePointer<LoadClient>, _ group: ClientGroup) {
        var values = group.values(
            Int(client.pointee.index), plan.target, &state.pointee.random)
        var entries: [SubscribeRequest.Entry] = []
        for subscription in group.subscriptions {
            let options = SubscriptionOptions(
                maximumQoS: subscription.qos, noLocal: false, retainAsPublished: false,
                retainHandling: .send)
            for count in 0..<subscription.repeats {
                values.sequence = UInt64(count)
                let filter = subscription.filter.text(values, &state.pointee.random)
                entries.append(SubscribeRequest.Entry(filter: filter, options: options))
            }
        }
        var packetID: UInt16 = 0
        while !entries.isEmpty {
            packetID &+= 1
            let request = SubscribeRequest(
                packetID: packetID, entries: Array(entries.prefix(Self.filtersMax)))
            entries.removeFirst(request.entries.count)
            client.pointee.awaited += 1
            send(client) { request.encode(version(client), into: &$0) }
        }
    }

    func subscribed(_ client: UnsafeMutablePointer<LoadClient>, _ packet: SubackPacket) {
        for code in packet.reasonCodes {
            if code.rawValue < 0x80 {
                state.pointee.counters.subscriptions += 1
            } else {
                state.pointee.counters.subscriptionsRefused += 1
                count(.refusedFilters, client)
                note("SUBSCRIBE refused: \(code)", client)
            }
        }
        guard client.pointee.phase == .subscribing else { return }
        client.pointee.awaited -= 1
        guard client.pointee.awaited == 0 else { return }
        client.pointee.hasSubscribed = true
        state.pointee.suback.record(clock &- client.pointee.since)
        becomeReady(client)
    }

    // MARK: Closing

    func refuse(_ client: UnsafeMutablePointer<LoadClient>, _ reason: String) {
        state.pointee.counters.protocolErrors += 1
        note(reason, client)
        loop.close(client.pointee.connection, afterFlush: false)
    }

    func closed(_ connection: ConnectionID, reason: CloseReason) {
        let position = Int(loop.slot(of: connection))
        guard position >= 0 else { return }
        if clients[position].phase == .ready { state.pointee.counters.ready -= 1 }
        clients[position].awaited = 0
        if ledger != nil { leaveScenario(position) }
        // `refuse` has noted why the generator closed it.
        failed(position, reason == .closedByUs ? nil : "connection closed: \(reason)")
    }

    func closeGroup(_ number: Int, isAbrupt: Bool) {
        let group = groups[number]
        for position in group.clientBase..<group.clientBase + group.clientCount {
            close(clients + Int(position), isAbrupt: isAbrupt)
        }
    }

    func close(_ client: UnsafeMutablePointer<LoadClient>, isAbrupt: Bool) {
        switch client.pointee.phase {
        case .idle, .closing: return
        case .silent: break
        case .ready: state.pointee.counters.ready -= 1
        case .opening, .upgrading, .handshake, .subscribing: state.pointee.openingCount -= 1
        }
        if client.pointee.phase == .ready, !isAbrupt {
            send(client) { writer in
                DisconnectPacket(reasonCode: .success).encode(
                    version(client), limit: .max, into: &writer)
            }
        }
        client.pointee.phase = .closing
        loop.close(client.pointee.connection, afterFlush: !isAbrupt)
    }

    // MARK: Pings

    /// Pings the group's clients that are due, and sets the timer for the next. They take turns at
    /// even intervals, because pings that arrive together cost a broker less than those of a fleet.
    func pingDueClients(of number: Int) {
        let group = groups + number
        let keepAlive = UInt64(plan.target(of: number).keepAlive)
        guard keepAlive > 0, group.pointee.clientCount > 0 else { return }
        let period = max(keepAlive * 3 / 4, 1) * 1_000_000_000
        let step = period / UInt64(group.pointee.clientCount)
        let now = loop.now.nanoseconds
        // However late the timer is, one ping of each client is enough.
        group.pointee.pingDue = max(group.pointee.pingDue, now - min(now, period - step))
        while group.pointee.pingDue <= now {
            let client = clients + Int(group.pointee.clientBase + group.pointee.pingNext)
            group.pointee.pingNext = (group.pointee.pingNext + 1) % group.pointee.clientCount
            group.pointee.pingDue += step
            guard client.pointee.phase == .ready else { continue }
            send(client) { PingEncoding.pingreq(into: &$0) }
            state.pointee.counters.pings += 1
        }
        _ = loop.schedule(
            at: Instant(nanoseconds: group.pointee.pingDue), token: Timer.ping + UInt64(number))
    }

    @inline(__always)
    func version(_ client: UnsafeMutablePointer<LoadClient>) -> ProtocolVersion {
        groups[Int(client.pointee.group)].decodeOptions.version
    }

    /// Sends a packet through the scratch buffer. Used for packets that do not need a fast path.
    func send(
        _ client: UnsafeMutablePointer<LoadClient>, _ encode: (inout ByteWriter) -> Void
    ) {
        state.pointee.scratch.removeAll()
        encode(&state.pointee.scratch)
        let bytes = state.pointee.scratch.bytes
        emit(client, bytes.count) { destination in
            if let start = bytes.baseAddress {
                destination.copyMemory(from: start, byteCount: bytes.count)
            }
        }
    }

    /// Writes `count` bytes of output in place. Over WebSocket, they get a frame of their own.
    @inline(__always)
    func emit(
        _ client: UnsafeMutablePointer<LoadClient>, _ count: Int,
        _ write: (UnsafeMutableRawPointer) -> Void
    ) {
        let connection = client.pointee.connection
        guard client.pointee.usesFrames else {
            write(room(connection, count))
            return loop.commitOutput(connection, count)
        }
        let header = ClientFraming.headerSize(count)
        let position = room(connection, header + count)
        write(position + header)
        ClientFraming.finish(position, payload: count, mask: mask(client))
        loop.commitOutput(connection, header + count)
    }

    /// Claims memory in the connection's output. The memory is valid until it is committed.
    @inline(__always)
    func room(_ connection: ConnectionID, _ count: Int) -> UnsafeMutableRawPointer {
        loop.claimOutput(connection, atLeast: count).baseAddress.unsafelyUnwrapped
    }

    /// Each client uses a constant mask. The broker's cost of unmasking does not depend on the
    /// value.
    @inline(__always)
    func mask(_ client: UnsafeMutablePointer<LoadClient>) -> UInt32 {
        UInt32(truncatingIfNeeded: client.pointee.index) &* 0x9E37_79B1 | 1
    }
}
