import Base
import Glibc
import MQTT

/// Checks each received message: whether it belongs to this run, is expected by this subscriber, is
/// intact, is new and is in order. Also records its latency.
extension LoadWorker {
    @inline(__always)
    func isMeasured(_ intended: UInt64) -> Bool {
        intended >= state.pointee.measureFrom && intended < state.pointee.measureUntil
    }

    @inline(__always)
    func check(
        _ client: UnsafeMutablePointer<LoadClient>, _ payload: UnsafeRawBufferPointer,
        _ now: UInt64
    ) {
        guard let stamp = binaryStamp(payload), let start = payload.baseAddress else {
            return countForeign(client)
        }
        let group = groups + Int(client.pointee.group)
        if group.pointee.checks.kind != .anything {
            guard note(client, group, stamp) else { return }
        }
        if !isWhole(payload, start) { state.pointee.counters.corrupt += 1 }
        countReceived(stamp, now)
    }

    /// Nil unless the payload begins with a stamp of this run.
    @inline(__always)
    func binaryStamp(_ payload: UnsafeRawBufferPointer) -> MessageStamp? {
        guard payload.count >= MessageStamp.size, let start = payload.baseAddress else {
            return nil
        }
        let stamp = MessageStamp(start)
        // Text has no such small number.
        return stamp.tag == tag && stamp.intended >= firstIntended && stamp.intended < 1 << 59
            ? stamp : nil
    }

    private func countForeign(_ client: UnsafeMutablePointer<LoadClient>) {
        state.pointee.counters.foreign += 1
        guard plan.countsForeign else { return }
        state.pointee.counters.received += 1
        count(.received, client)
    }

    /// Like `check`, for a run with text payloads or a scenario.
    func checkAny(
        _ client: UnsafeMutablePointer<LoadClient>, _ packet: PublishPacket,
        topic: UnsafeRawBufferPointer, payload: UnsafeRawBufferPointer, _ now: UInt64
    ) {
        let isRetained = packet.retain
        if let stamp = binaryStamp(payload), let start = payload.baseAddress {
            let isIntact =
                payload.count == ledger?.payloadBytes(of: stamp.stream) && isWhole(payload, start)
            return record(client, stamp, isIntact: isIntact, isRetained: isRetained, now)
        }
        let text = PayloadTemplate.read(payload)
        guard let (stamp, isIntact) = text, stamp.tag == tag, stamp.intended >= firstIntended else {
            let binary =
                payload.count < MessageStamp.size ? nil : payload.baseAddress.map(MessageStamp.init)
            let isLeftover = text != nil || binary.map { $0.intended < firstIntended } == true
            let isCounted = packet.qos != .atMostOnce && !isRetained && !isLeftover
            ledger?.noteUnstamped(
                topic: topic, by: client.pointee, isCounted: isCounted,
                now: Instant(nanoseconds: now))
            if client.pointee.isRecalled, isCounted, plan.routes?.mayBeUnstamped(topic) == true {
                countStranded(client)
            }
            return isLeftover ? state.pointee.counters.foreign += 1 : countForeign(client)
        }
        record(client, stamp, isIntact: isIntact, isRetained: isRetained, now)
    }

    func record(
        _ client: UnsafeMutablePointer<LoadClient>, _ stamp: MessageStamp, isIntact: Bool,
        isRetained: Bool, _ now: UInt64
    ) {
        var stamp = stamp
        stamp.intended &-= stampOffset
        let group = Int(client.pointee.group)
        if !isIntact { countViolation(\.corrupt, client) }
        guard let ledger else {
            if groups[group].checks.kind == .anything || note(client, groups + group, stamp) {
                countReceived(stamp, now)
            }
            return
        }
        let time = Instant(nanoseconds: now)
        switch ledger.note(stamp, by: client.pointee, isRetained: isRetained, now: time) {
        case nil: return countViolation(\.misrouted, client)
        case .impossible: return countViolation(\.corrupt, client)
        case .duplicate: return isRetained ? () : countDuplicate(client, stamp)
        case .late:
            if !isRetained, ledger.isOrdered(stamp.stream) { countViolation(\.late, client) }
        case .inOrder: break
        }
        if client.pointee.isRecalled {
            countStranded(client)
        } else {
            tallyDelivery(stamp, to: group, ledger, now)
        }
        countReceived(stamp, now)
    }

    private func countViolation(
        _ kind: WritableKeyPath<LoadCounters, UInt64>, _ client: UnsafeMutablePointer<LoadClient>
    ) {
        state.pointee.counters[keyPath: kind] += 1
        count(.violations, client)
    }

    @inline(never)
    private func countDuplicate(_ client: UnsafeMutablePointer<LoadClient>, _ stamp: MessageStamp) {
        guard plan.mayRepeat(Int(stamp.stream), to: Int(client.pointee.group)) else {
            return countViolation(\.duplicates, client)
        }
        state.pointee.counters.duplicates += 1
        state.pointee.counters.repeats += 1
        count(.duplicates, client)
    }

    @inline(__always)
    private func countReceived(_ stamp: MessageStamp, _ now: UInt64) {
        state.pointee.counters.received += 1
        if isMeasured(stamp.intended) {
            let latency = now > stamp.intended ? now - stamp.intended : 0
            state.pointee.latency.record(latency)
            state.pointee.interval.record(latency)
        }
        if exchange.streamCount > 0 { publishProgress(Int(stamp.stream)) }
    }

    /// Records the message in its stream's tracker. Returns false if it does not count as received.
    private func note(
        _ client: UnsafeMutablePointer<LoadClient>, _ group: UnsafeMutablePointer<GroupState>,
        _ stamp: MessageStamp
    ) -> Bool {
        let index = UInt32(bitPattern: client.pointee.index)
        guard let position = group.pointee.checks.position(stamp.stream, index: index) else {
            state.pointee.counters.misrouted += 1
            return false
        }
        let isShared = group.pointee.checks.kind == .shared
        let base = isShared ? group.pointee.checks.sharedBase : client.pointee.tracker
        switch trackers[Int(base) + Int(position)].note(stamp.sequence) {
        case .inOrder: break
        case .late:
            if !isShared, !group.pointee.checks.ignoresOrder {
                state.pointee.counters.late += 1
            }
        case .duplicate:
            countDuplicate(client, stamp)
            return false
        case .impossible:
            state.pointee.counters.corrupt += 1
            return false
        }
        if isShared { checkMemberOrder(client, group.pointee, stamp) }
        return true
    }

    /// Checks that a member of a shared group sees each stream in order, however the messages are
    /// distributed.
    private func checkMemberOrder(
        _ client: UnsafeMutablePointer<LoadClient>, _ group: GroupState, _ stamp: MessageStamp
    ) {
        guard let seen = group.checks.lastSeen else { return }
        let row = Int(client.pointee.index) / plan.loops * Int(group.checks.streams)
        let position = seen + row + Int(stamp.stream &- group.checks.first)
        if stamp.sequence &+ 1 <= position.pointee, !group.checks.ignoresOrder {
            state.pointee.counters.late += 1
        }
        position.pointee = max(position.pointee, stamp.sequence &+ 1)
    }

    private func isWhole(
        _ payload: UnsafeRawBufferPointer, _ start: UnsafeRawPointer
    ) -> Bool {
        guard payload.count == payloadBytes || payloadBytes == 0 && payload.count <= fillingCount
        else { return false }
        guard plan.comparesPayload, payload.count > MessageStamp.size else { return true }
        return memcmp(
            start + MessageStamp.size, filling + MessageStamp.size,
            payload.count - MessageStamp.size) == 0
    }

    // MARK: Lag

    /// Reports a received message to the stream's publisher, which may be on another loop.
    @inline(__always)
    private func publishProgress(_ stream: Int) {
        guard stream < exchange.streamCount else { return }
        let cell = number * exchange.streamCount + stream
        // Only this loop writes the cell.
        exchange.progress.publish(cell, exchange.progress.load(cell) &+ 1)
        let home = homeOfStream(stream)
        if home.loop == number {
            activate(home.publisher)
        } else {
            state.pointee.loopsToNotify |= 1 << UInt64(home.loop)
        }
    }

    /// The loop of a stream's publisher, and the publisher's index on that loop.
    private func homeOfStream(_ stream: Int) -> (loop: Int, publisher: Int32) {
        for index in plan.groups.indices {
            let group = groups + index
            guard group.pointee.publisherBase >= 0 else { continue }
            let first = Int(group.pointee.firstStream)
            guard stream >= first, stream < first + Int(group.pointee.total) else { continue }
            let position = stream - first
            return (
                position % plan.loops, group.pointee.publisherBase + Int32(position / plan.loops)
            )
        }
        return (number, -1)
    }

    /// The number of messages of a stream received so far, summed over all subscribers.
    func receivedCount(_ stream: UInt32) -> UInt32 {
        var sum: UInt64 = 0
        for loop in 0..<plan.loops {
            sum &+= exchange.progress.acquire(loop * exchange.streamCount + Int(stream))
        }
        return UInt32(truncatingIfNeeded: sum)
    }
}
