import Base
import EventLoops
import MQTT

/// Publishing: when each message is due, and how many may be sent.
///
/// In open-loop mode, message `k` of a group is intended for `start + k * step` and belongs to
/// publisher `k` modulo the number of publishers. It becomes due at that time, whether or not
/// earlier messages were sent. In closed-loop mode, only the windows (QoS 1 and 2), the lag limit
/// (QoS 0) and the sockets limit the rate.
extension LoadWorker {
    func begin(_ round: PublishRound, _ number: Int) {
        let group = groups + number
        guard group.pointee.publisherBase >= 0 else { return }
        group.pointee.isPublishing = true
        group.pointee.isPaced = round.perSecond > 0
        group.pointee.pace = Pace(
            start: round.start.nanoseconds, step: round.perSecond > 0 ? 1e9 / round.perSecond : 0)
        group.pointee.cycle = 0
        group.pointee.member = 0
        group.pointee.countMax = round.countMax
        group.pointee.isEmpty = round.isEmpty
        for publisher in range(of: group.pointee) {
            publishers[publisher].roundBase = publishers[publisher].sequence
            publishers[publisher].due = group.pointee.isPaced ? 0 : round.countMax
            publishers[publisher].lagTime = clock
            activate(Int32(publisher))
        }
    }

    func pace(_ number: Int, perSecond: Double, from start: Instant) {
        let group = groups + number
        guard group.pointee.isPaced else {
            if perSecond > 0 { begin(PublishRound(start: start, perSecond: perSecond), number) }
            return
        }
        let old = group.pointee.pace
        state.pointee.earlierPaces[number, default: []].append(old)
        group.pointee.pace = Pace(
            start: start.nanoseconds, step: 1e9 / max(perSecond, 1e-12),
            origin: old.origin + Double(start.nanoseconds - old.start) / old.step)
    }

    /// The intended send time of a publisher's message, by its number within the round.
    @inline(__always)
    private func time(
        of count: UInt32, _ publisher: UnsafeMutablePointer<Publisher>, _ group: GroupState
    ) -> UInt64 {
        let position = group.position(count, publisher.pointee.ordinal)
        guard position < group.pace.origin else { return group.pace.time(of: position) }
        let earlier = state.pointee.earlierPaces[Int(publisher.pointee.group)]
        return (earlier?.last { $0.origin <= position } ?? group.pace).time(of: position)
    }

    /// Ends a publishing round. A message that is due but unsent is recorded with the time that it
    /// has waited, which is a lower bound on its latency. A stall that lasts until the end
    /// therefore shows in the results.
    func endRound(_ number: Int) {
        let group = groups + number
        guard group.pointee.isPublishing else { return }
        group.pointee.isPublishing = false
        guard group.pointee.isPaced, !group.pointee.isEmpty else { return }
        let now = clock
        markDue(group, now)
        let hasSubscribers = plan.groups.contains { !$0.subscriptions.isEmpty }
        for index in range(of: group.pointee) {
            let publisher = publishers[index]
            let next = publisher.sequence &- publisher.roundBase
            for count in next..<next + publisher.due {
                let intended = time(of: count, publishers + index, group.pointee)
                guard isMeasured(intended) else { continue }
                state.pointee.counters.unsent += 1
                state.pointee.sendDelay.record(now - intended)
                if hasSubscribers { state.pointee.latency.record(now - intended) }
            }
        }
    }

    func range(of group: GroupState) -> Range<Int> {
        Int(group.publisherBase)..<Int(group.publisherBase + group.publisherCount)
    }

    /// Calls `body` with the index of each of the client's publishers.
    @inline(__always)
    func forEachPublisher(of client: UnsafeMutablePointer<LoadClient>, _ body: (Int32) -> Void) {
        var index = client.pointee.publisher
        while index >= 0 {
            body(index)
            index = publishers[Int(index)].next
        }
    }

    /// Schedules a publisher to be serviced before the turn ends.
    @inline(__always)
    func activate(_ publisher: Int32) {
        guard publisher >= 0 else { return }
        let position = publishers + Int(publisher)
        if position.pointee.isActive || position.pointee.due == 0 { return }
        position.pointee.isActive = true
        state.pointee.active.append(publisher)
    }

    /// Handles mail from another loop, whose subscribers have received messages from this loop's
    /// publishers.
    func activateWaiting() {
        for publisher in 0..<publisherCount { activate(Int32(publisher)) }
    }

    func outputDrained(_ connection: ConnectionID) {
        let position = Int(loop.slot(of: connection))
        if position >= 0 { forEachPublisher(of: clients + position) { activate($0) } }
    }

    /// Prepares the client's publishers for a new connection. They share the broker's window.
    func resumePublishers(
        _ client: UnsafeMutablePointer<LoadClient>, receiveMaximum: Int, hasSession: Bool
    ) {
        func hasWindow(_ index: Int32) -> Bool {
            groups[Int(publishers[Int(index)].group)].qos != .atMostOnce
        }
        var windows = 0
        forEachPublisher(of: client) { if hasWindow($0) { windows += 1 } }
        forEachPublisher(of: client) { index in
            guard hasWindow(index) else { return }
            resume(
                publishers + Int(index), receiveMaximum: receiveMaximum / windows,
                hasSession: hasSession)
        }
    }

    /// Sends again what was in flight.
    private func resume(
        _ publisher: UnsafeMutablePointer<Publisher>, receiveMaximum: Int, hasSession: Bool
    ) {
        let group = groups[Int(publisher.pointee.group)]
        guard publisher.pointee.window.inFlight > 0 else {
            return publisher.pointee.window.reset(
                capacity: min(Int(group.windowMax), receiveMaximum))
        }
        for message in publisher.pointee.window.messages {
            if !message.isReleased {
                var mark = stamp(publisher, message.intended)
                mark.sequence = message.sequence
                render(mark, packetID: message.id, isRepeat: hasSession, publisher, group)
            } else if hasSession {
                acknowledge(.pubrel, message.id)
            } else {
                _ = publisher.pointee.window.finish(message.id, wasReleased: true)
                state.pointee.counters.acknowledged += 1
                state.pointee.counters.unacknowledged -= 1
                count(.acknowledged, of: Int(publisher.pointee.group))
            }
        }
    }

    // MARK: Scheduling

    func publishDue(_ now: UInt64) {
        for number in plan.groups.indices {
            let group = groups + number
            if group.pointee.isPublishing, group.pointee.isPaced { markDue(group, now) }
        }
        guard state.pointee.active.count > 0 else { return }
        swap(&state.pointee.active, &state.pointee.pumping)
        for position in 0..<state.pointee.pumping.count {
            pump(state.pointee.pumping[position], now)
        }
        state.pointee.pumping.removeAll()
        if state.pointee.active.count > 0 { loop.requestTurn() }
    }

    private func markDue(_ group: UnsafeMutablePointer<GroupState>, _ now: UInt64) {
        guard group.pointee.publisherCount > 0 else { return }
        while group.pointee.cycle < group.pointee.countMax {
            let index = group.pointee.publisherBase + group.pointee.member
            let publisher = publishers + Int(index)
            let due = group.pointee.pace.time(
                of: group.pointee.position(group.pointee.cycle, publisher.pointee.ordinal))
            guard due <= now else {
                loop.requestTurn(by: Instant(nanoseconds: due))
                return
            }
            if isPlain || ledger == nil || clients[Int(publisher.pointee.client)].isWanted {
                publisher.pointee.due &+= 1
                activate(index)
                if ledger != nil {
                    let number = Int(publisher.pointee.group)
                    state.pointee.stages.recordLateness(of: number, due: due, now: now)
                }
            } else {
                // A device that is switched off skips its turn.
                publisher.pointee.roundBase &-= 1
            }
            group.pointee.member += 1
            if group.pointee.member == group.pointee.publisherCount {
                group.pointee.member = 0
                group.pointee.cycle &+= 1
            }
        }
    }

    // MARK: Sending

    /// Sends at most one batch of a publisher's messages that are due and that flow control allows.
    private func pump(_ index: Int32, _ now: UInt64) {
        let publisher = publishers + Int(index)
        publisher.pointee.isActive = false
        let client = clients + Int(publisher.pointee.client)
        let group = groups + Int(publisher.pointee.group)
        let isPerMessage = client.pointee.connectsPerMessage
        if isPerMessage, group.pointee.isPublishing { connectForMessage(client) }
        guard client.pointee.phase == .ready, group.pointee.isPublishing,
            // If the output is full, `outputDrained` reactivates the publisher.
            loop.outputCount(client.pointee.connection) <= plan.outputMax
        else { return }
        var count = Int(publisher.pointee.due)
        if isPerMessage { count = min(count, client.pointee.hasPublished ? 0 : 1) }
        if group.pointee.qos != .atMostOnce {
            count = min(count, Int(publisher.pointee.window.freeCount))
        } else if group.pointee.lag > 0 {
            count = min(count, lagRoom(publisher, group.pointee))
        }
        let size =
            publisher.pointee.template >= 0
            ? Int(publisher.pointee.packetSize) : 64 + Int(group.pointee.payloadBytes)
        let batch = max(Int(group.pointee.batchBytes) / size, 1)
        let sent = min(count, batch)
        guard sent > 0 else { return }
        publisher.pointee.due &-= UInt32(sent)
        if !isPlain, ledger != nil {
            exchange.sent.publish(
                Int(publisher.pointee.stream), UInt64(publisher.pointee.sequence) + UInt64(sent))
            state.pointee.stages.countSent(sent, by: Int(publisher.pointee.group))
        }
        if publisher.pointee.template >= 0, !group.pointee.isEmpty {
            sendTemplates(publisher, client, group.pointee, sent, now)
        } else {
            for _ in 0..<sent { sendRendered(publisher, group.pointee, now) }
        }
        state.pointee.counters.sent += UInt64(sent)
        if group.pointee.qos != .atMostOnce {
            state.pointee.counters.unacknowledged += UInt64(sent)
        }
        if count > batch { activate(index) }
        guard isPerMessage else { return }
        client.pointee.hasPublished = true
        disconnectIfDone(client)
    }

    private func sendTemplates(
        _ publisher: UnsafeMutablePointer<Publisher>, _ client: UnsafeMutablePointer<LoadClient>,
        _ group: GroupState, _ count: Int, _ now: UInt64
    ) {
        let size = Int(publisher.pointee.packetSize)
        let usesFrames = client.pointee.usesFrames
        let frame = usesFrames ? ClientFraming.headerSize(size) : 0
        let connection = client.pointee.connection
        let start = room(connection, count * (frame + size))
        let header = Int(publisher.pointee.payloadOffset)
        let template = templates + Int(publisher.pointee.template)
        let payload = size - header
        for position in 0..<count {
            let packet = start + position * (frame + size) + frame
            let intended = intendedTime(publisher, group, now)
            packet.copyMemory(from: template, byteCount: header)
            if group.topicsEach > 1 {
                TopicCounter.write(
                    publisher.pointee.sequence % group.topicsEach,
                    before: packet + Int(publisher.pointee.topicEnd))
            }
            if group.qos != .atMostOnce {
                let id = publisher.pointee.window.take(
                    intended: intended, sequence: publisher.pointee.sequence)
                packet.storeBytes(
                    of: id.bigEndian, toByteOffset: Int(publisher.pointee.packetIDOffset),
                    as: UInt16.self)
            }
            stamp(publisher, intended).write(to: packet + header)
            if payload > MessageStamp.size {
                (packet + header + MessageStamp.size).copyMemory(
                    from: filling + MessageStamp.size, byteCount: payload - MessageStamp.size)
            }
            publisher.pointee.sequence &+= 1
            if usesFrames {
                ClientFraming.finish(packet - frame, payload: size, mask: mask(client))
            }
        }
        loop.commitOutput(connection, count * (frame + size))
    }

    /// Encodes and sends a message without a template, for topics that change with each message.
    private func sendRendered(
        _ publisher: UnsafeMutablePointer<Publisher>, _ group: GroupState, _ now: UInt64
    ) {
        let intended = intendedTime(publisher, group, now)
        let mark = stamp(publisher, intended)
        let packetID =
            group.qos == .atMostOnce
            ? 0 : publisher.pointee.window.take(intended: intended, sequence: mark.sequence)
        render(mark, packetID: packetID, isRepeat: false, publisher, group)
        if group.isEmpty { publisher.pointee.uncounted &+= 1 }
        publisher.pointee.sequence &+= 1
    }

    private func render(
        _ mark: MessageStamp, packetID: UInt16, isRepeat: Bool,
        _ publisher: UnsafeMutablePointer<Publisher>, _ group: GroupState
    ) {
        guard let publishing = plan.groups[Int(publisher.pointee.group)].publishing else { return }
        let client = clients + Int(publisher.pointee.client)
        let group = group.isEmpty ? group.withoutPayload : group
        var values = PatternValues(
            number: plan.groups[Int(client.pointee.group)].firstNumber
                + Int(client.pointee.index))
        if publishing.topic.usesNames || publishing.payload != nil {
            values = plan.groups[Int(client.pointee.group)].values(
                Int(client.pointee.index), plan.target, &state.pointee.random)
        }
        values.sequence = UInt64(mark.sequence &- publisher.pointee.roundBase)
        let text =
            group.isEmpty ? nil : publishing.payload?.text(mark, values, stampOffset: stampOffset)
        let fields = PublishFields(
            version: version(client), qos: group.qos, dup: isRepeat, retain: group.retain,
            packetID: packetID, topicAlias: 0, messageExpiry: nil)
        let none = UnsafeBufferPointer<UInt32>(start: nil, count: 0)
        state.pointee.scratch.removeAll()
        state.pointee.scratch.append(bigEndian: 0 as UInt16)
        publishing.topic.write(values, &state.pointee.random, into: &state.pointee.scratch)
        if group.topicsEach > 1 {
            let number = mark.sequence % group.topicsEach
            state.pointee.scratch.append(TopicCounter.level(of: number))
        }
        state.pointee.scratch.patch(
            bigEndian: UInt16(clamping: state.pointee.scratch.count - 2), at: 0)
        let topic = state.pointee.scratch.bytes
        let packet = PublishEncoding(
            fields, topicSize: topic.count, forwardedSize: 0,
            payloadSize: text?.count ?? Int(group.payloadBytes), subscriptionIDs: none)
        emit(client, packet.totalSize) { destination in
            packet.writeHeader(
                to: destination, topic: topic,
                forwarded: UnsafeRawBufferPointer(start: nil, count: 0), subscriptionIDs: none)
            if group.payloadBytes == 0 { return }
            let payload = destination + packet.headerSize
            if let text { return payload.copyMemory(from: text, byteCount: text.count) }
            payload.copyMemory(from: filling, byteCount: Int(group.payloadBytes))
            mark.write(to: payload)
        }
    }

    /// Returns the intended send time of the next message, and records its send delay, which
    /// includes any wait for a full window.
    @inline(__always)
    private func intendedTime(
        _ publisher: UnsafeMutablePointer<Publisher>, _ group: GroupState, _ now: UInt64
    ) -> UInt64 {
        guard group.isPaced else { return now }
        let count = publisher.pointee.sequence &- publisher.pointee.roundBase
        let intended = time(of: count, publisher, group)
        if isMeasured(intended) {
            state.pointee.sendDelay.record(now > intended ? now - intended : 0)
        }
        return intended
    }

    @inline(__always)
    private func stamp(
        _ publisher: UnsafeMutablePointer<Publisher>, _ intended: UInt64
    ) -> MessageStamp {
        MessageStamp(
            intended: intended &+ stampOffset, sequence: publisher.pointee.sequence,
            stream: publisher.pointee.stream, tag: tag)
    }

    // MARK: Lag

    private func lagRoom(
        _ publisher: UnsafeMutablePointer<Publisher>, _ group: GroupState
    ) -> Int {
        let received = receivedCount(publisher.pointee.stream) / group.copies
        if received != publisher.pointee.lagSeen {
            publisher.pointee.lagSeen = received
            publisher.pointee.lagTime = loop.now.nanoseconds
        }
        let out = publisher.pointee.sequence &- publisher.pointee.lagBase &- received
        return out >= group.lag ? 0 : Int(group.lag - out)
    }

    private static let stuckTime: UInt64 = 300_000_000

    /// Resets and counts lag windows that have made no progress for a while, because QoS 0 messages
    /// may be lost.
    func freeStuckLags() {
        for number in plan.groups.indices {
            let group = groups[number]
            guard group.isPublishing, group.lag > 0, group.publisherBase >= 0 else { continue }
            for index in range(of: group) {
                let publisher = publishers + index
                guard publisher.pointee.due > 0, !publisher.pointee.isActive,
                    clients[Int(publisher.pointee.client)].phase == .ready,
                    lagRoom(publisher, group) == 0,
                    loop.now.nanoseconds > publisher.pointee.lagTime + Self.stuckTime
                else { continue }
                publisher.pointee.lagBase =
                    publisher.pointee.sequence &- publisher.pointee.lagSeen
                publisher.pointee.lagTime = loop.now.nanoseconds
                state.pointee.counters.lagResets += 1
                activate(Int32(index))
            }
        }
    }
}
