import Base
import RangeAPI
import MQTT

/// Carries out the verdicts of `QueueAdmission`, and decides whether publishers must be slowed.
///
/// | backlog, with `QueuePolicy.backpressure` | subscriber connected | offline |
/// |---|---|---|
/// | below three quarters of the limit | stored | stored |
/// | up to the limit | stored, acknowledgement delayed | stored |
/// | within the headroom | stored, acknowledgement delayed | refused, or stored and held |
/// | beyond it | refused, subscriber disconnected | refused |
extension InboxMachine {
    private func capacity(
        _ index: Int32, backlogBytesMax: UInt64?, _ level: TenantStorageLevel? = nil
    ) -> QueueCapacity {
        QueueCapacity(
            sessions[index].pointee.limits,
            isConnected: sessions[index].pointee.hasConnectedSubscriber, backlogBytesMax, level)
    }

    /// How much a queue can take until it is half full. Up to there, it neither refuses, delays nor
    /// reports a message. The amounts are negative beyond it.
    func ampleRoom(
        _ index: Int32, _ queue: SessionQueue, _ terms: InsertTerms
    ) -> (messages: Int, bytes: Int) {
        let capacity = capacity(index, backlogBytesMax: terms.backlogBytesMax, terms.tenantLevel)
        let bytes = min(capacity.bytes, capacity.budgetBytes) / 2
        return (Int(capacity.messages / 2) - Int(queue.messages), Int(bytes) - Int(queue.bytes))
    }

    /// Whether a message is within the limits even if the `DeniedEntries` count too.
    func hasSpareRoom(_ index: Int32, _ size: UInt32, isQoS0: Bool, _ terms: InsertTerms) -> Bool {
        guard terms.tenantLevel == .withinLimit else { return false }
        let capacity = capacity(index, backlogBytesMax: terms.backlogBytesMax)
        let bytesMax = min(capacity.bytes, capacity.budgetBytes)
        guard let queue = sessions[index].pointee.queue else { return size <= bytesMax }
        let count = isQoS0 ? queue.qos0Messages : queue.messages - queue.qos0Messages
        return count < capacity.messages && queue.bytes + UInt64(size) <= bytesMax
            && queue.denied.canCount(size)
    }

    /// Whether a queue is too long for the limits that are only defaults, which then do not apply.
    ///
    /// Those limits never drop a message, and only slow the publishers of a connected subscriber.
    /// An offline queue leaves them at half their size, before it would count as nearly full. A
    /// queue that has left them returns below that half.
    @inline(__always)
    private func outgrowsDefaults(_ terms: InsertTerms, adding size: UInt32, _ index: Int32) -> Bool
    {
        let session = sessions[index]
        guard terms.mayOutgrowMessages || terms.mayOutgrowBytes, let queue = session.pointee.queue
        else { return false }
        func reaches(part divisor: UInt64) -> Bool {
            terms.mayOutgrowMessages && queue.messages >= UInt64(terms.limits.messagesMax) / divisor
                || terms.mayOutgrowBytes
                    && queue.bytes + UInt64(size) > terms.limits.bytesMax / divisor
        }
        guard reaches(part: 2), version.growsOfflineQueues else { return false }
        let hasLeft =
            terms.mayOutgrowMessages && session.pointee.limits.messagesMax == 0
            || terms.mayOutgrowBytes && session.pointee.limits.bytesMax == 0
        return hasLeft || !session.pointee.hasConnectedSubscriber || reaches(part: 1)
    }

    /// Updates a queue's limits to those carried by a message. The queue must be unpacked.
    func adoptLimits(
        _ terms: InsertTerms, adding size: UInt32, _ index: Int32, _ output: MachineOutput
    ) {
        var limits =
            outgrowsDefaults(terms, adding: size, index) ? terms.explicitLimits : terms.limits
        if sessions[index].pointee.kind == .group {
            limits =
                sessions[index].pointee.declaration?.applied(to: limits.forGroup) ?? limits.forGroup
        }
        guard sessions[index].pointee.limits != limits else { return }
        if sessions[index].pointee.role.hasOwnLimits { return }
        sessions[index].pointee.limits = limits
        putMeta(index, output)
        if limits.displacesMessages { unpark(index, output) }
    }

    /// Returns nil if the queue now has room, or else the reason why it refuses the message.
    func makeRoom(
        _ index: Int32, _ options: DeliveryOptions, _ size: UInt32, _ terms: InsertTerms?,
        _ droppedOldest: inout Int, _ output: MachineOutput
    ) -> InsertOutcome? {
        var backlog: QueueAdmission.Backlog?
        if let queue = sessions[index].pointee.queue {
            backlog = QueueAdmission.Backlog(
                reliableMessages: queue.reliableMessages, qos0Messages: queue.countedQoS0Messages,
                bytes: queue.countedBytes)
            if queue.paged != nil {
                backlog?.mayHideExpired = sweepExpired(index, size, terms, output)
            }
        }
        let verdict = QueueAdmission.verdict(
            size: size, options, terms, limits: sessions[index].pointee.limits, backlog: backlog,
            isConnected: sessions[index].pointee.hasConnectedSubscriber, mayGrow: mayGrow(index))
        switch verdict {
        case .store: return nil
        case .refuse(let outcome): return outcome
        case .displace(let capacity):
            return displace(index, capacity, size, isQoS0: options.qos == 0, &droppedOldest, output)
        }
    }

    /// Drops the oldest messages until a new one fits. Returns nil if that is stored.
    @inline(never)
    private func displace(
        _ index: Int32, _ capacity: QueueCapacity, _ size: UInt32, isQoS0: Bool,
        _ dropped: inout Int, _ output: MachineOutput
    ) -> InsertOutcome? {
        guard let queue = sessions[index].pointee.queue else { return nil }
        let messages = Bound.messages(capacity.messages - 1, isQoS0: isQoS0)
        let bytes = Bound.bytes(capacity.bytes - UInt64(size), isQoS0: isQoS0 ? true : nil)
        if shrink(index, to: messages, &dropped, output), shrink(index, to: bytes, &dropped, output)
        {
            return nil
        }
        // The oldest message is paged: `dropExcess` drops it once it is loaded.
        var capacity = capacity
        capacity.addHeadroom()
        let dropsLater = !isQoS0 && queue.paged != nil && !capacity.isExceeded(queue)
        return dropsLater ? nil : .droppedFullBytes
    }

    /// Keeps expired messages from displacing a new one. Returns true while the queue accepts
    /// messages beyond its limits, because it does not know yet how many it really holds.
    @inline(never)
    private func sweepExpired(
        _ index: Int32, _ size: UInt32, _ terms: InsertTerms?, _ output: MachineOutput
    ) -> Bool {
        guard let queue = sessions[index].pointee.queue, queue.paged?.sweep.isEmpty == false else {
            return false
        }
        let capacity = capacity(index, backlogBytesMax: terms?.backlogBytesMax, terms?.tenantLevel)
        // A queue may exceed its limits during a sweep, but not its tenant's budget.
        let isFull =
            version.sweepsAtLimits
            ? max(queue.reliableMessages, queue.countedQoS0Messages) >= capacity.messages
                || queue.countedBytes > InboxLimits.nearlyFull(capacity.budgetBytes)
            : capacity.isNearlyFull(queue)
                || queue.countedQoS0Messages > InboxLimits.nearlyFull(capacity.messages)
        let needsRoom =
            isFull || capacity.isClosed || queue.countedBytes + UInt64(size) > capacity.bytes
        sweep(index, queue, needsRoom: needsRoom, output)
        return mayHideExpired(index)
    }

    /// For a queue that is unpacked.
    private func mayHideExpired(_ index: Int32) -> Bool {
        guard !sessions[index].pointee.isConnected, let queue = sessions[index].pointee.queue
        else { return false }
        return queue.paged?.sweep.mayHideExpired(
            amongMessages: queue.messages, now: time.milliseconds) == true
    }

    /// The limits to which a drop-oldest queue is cut back after an insert.
    private func lastingCapacity(_ index: Int32) -> QueueCapacity {
        var capacity = capacity(index, backlogBytesMax: nil)
        if mayHideExpired(index) { capacity.allowForExpired() }
        return capacity
    }

    /// The most that a queue may hold, and which of its entries may be dropped for that.
    private enum Bound {
        case messages(UInt64, isQoS0: Bool)
        case bytes(UInt64, isQoS0: Bool?)

        var isQoS0: Bool? {
            switch self {
            case .messages(_, let isQoS0): return isQoS0
            case .bytes(_, let isQoS0): return isQoS0
            }
        }

        func holds(for queue: SessionQueue, without spared: SessionQueue.Spared = .init()) -> Bool {
            switch self {
            case .messages(let most, let isQoS0):
                let count = isQoS0 ? queue.countedQoS0Messages : queue.reliableMessages
                return count <= most + spared.messages
            case .bytes(let most, _): return queue.countedBytes <= most + spared.bytes
            }
        }
    }

    /// Drops the oldest messages until the bound holds. Returns false if too few are in memory.
    ///
    /// A replay's cursor has passed the entries that it has fed, so those are never dropped. They
    /// stop counting instead, and thus cost no other message its place. `hasRoomForFeed` bounds
    /// them.
    @inline(never)
    @discardableResult
    private func shrink(
        _ index: Int32, to bound: Bound, _ dropped: inout Int, _ output: MachineOutput
    ) -> Bool {
        guard let queue = sessions[index].pointee.queue else { return true }
        while !bound.holds(for: queue) {
            let (oldest, spared) = queue.oldestDroppable(isQoS0: bound.isQoS0)
            if bound.holds(for: queue, without: spared) { break }
            guard let oldest else { return false }
            if spared.entries > 0 { queue.closeGaps(before: oldest) }
            removeEntry(index, oldest, output)
            dropped += 1
        }
        return true
    }

    /// Whether a queue's limits are its tenant's, and not those of a declaration or a sink.
    @inline(never)
    private func mayGrow(_ index: Int32) -> Bool {
        version.growsQueues && sessions[index].pointee.declaration?.queueBytes ?? 0 == 0
            && !sessions[index].pointee.role.hasOwnLimits
    }

    /// Estimates by how many messages a drop-oldest queue exceeds its limits.
    func excess(_ index: Int32, _ queue: SessionQueue) -> Int {
        guard sessions[index].pointee.limits.policy == .dropOldest, queue.messages > 0 else {
            return 0
        }
        let capacity = lastingCapacity(index)
        let average = max(queue.bytes / UInt64(queue.messages), 1)
        let byCount = queue.reliableMessages - min(queue.reliableMessages, capacity.messages)
        let byBytes = queue.countedBytes - min(queue.countedBytes, capacity.bytes)
        return Int(max(byCount, byBytes / average))
    }

    /// Drops the oldest messages that `makeRoom` could not reach because they were paged.
    func dropExcess(_ index: Int32, _ output: MachineOutput) {
        guard sessions[index].pointee.limits.policy == .dropOldest else { return }
        let capacity = lastingCapacity(index)
        var dropped = 0
        shrink(index, to: .bytes(capacity.bytes, isQoS0: nil), &dropped, output)
        shrink(index, to: .messages(capacity.messages, isQoS0: false), &dropped, output)
        reportDropped(index, .queueFull, dropped, output)
    }

    /// Whether the acknowledgement of the message that was just stored must be delayed.
    func isCongested(
        _ index: Int32, _ queue: SessionQueue, _ options: DeliveryOptions, _ terms: InsertTerms?
    ) -> Bool {
        guard
            QueueAdmission.canDelay(
                options, terms, isConnected: sessions[index].pointee.hasConnectedSubscriber)
        else {
            // The subscriber need not work off what it was sent while it was isolated.
            if options.qos > 0, queue.congestionLevel > 0 { queue.congestionLevel += 1 }
            return false
        }
        let capacity = capacity(index, backlogBytesMax: terms?.backlogBytesMax, terms?.tenantLevel)
        guard sessions[index].pointee.hasConnectedSubscriber else {
            return capacity.isExceeded(queue)
        }
        guard capacity.isNearlyFull(queue) else {
            queue.congestionLevel = 0
            return false
        }
        if sessions[index].pointee.role.delaysOnlyWhenFull { return capacity.isExceeded(queue) }
        if queue.congestionLevel == 0 { queue.congestionLevel = queue.messages - 1 }
        return true
    }

    /// Disconnects the subscribers of a queue that has refused a message. A subscriber must not
    /// continue past a gap, unless the operator chose a policy that drops messages.
    func disconnectAfterRefusal(
        _ index: Int32, _ refusal: InsertOutcome, _ options: DeliveryOptions, _ terms: InsertTerms?,
        _ output: MachineOutput
    ) {
        let policy = sessions[index].pointee.limits.policy
        guard options.qos > 0, terms?.isAwaited == true,
            policy == .backpressure || policy == .disconnect
        else { return }
        // Members that return to a full queue could otherwise never work it off.
        guard !hasKeptBacklog(index) else { return }
        let isBudget = refusal == .droppedOverBudget
        // Nor could a subscriber whose long backlog exceeds a share that has shrunk meanwhile.
        if isBudget, terms?.mayOutgrowBytes == true, sessions[index].pointee.queue?.paged != nil {
            return
        }
        disconnectSubscribers(index, isBudget ? .overBudget : .queueFull, output)
    }

    private func disconnectSubscribers(
        _ index: Int32, _ reason: OwnerEvictMessage.Reason, _ output: MachineOutput
    ) {
        let session = sessions[index]
        guard leaderTerm != nil, !session.pointee.role.hasInternalReader else { return }
        func evict(_ address: WorkerAddress, _ token: UInt64, _ epoch: OwnerEpoch) {
            let message = OwnerEvictMessage(
                session: name(index), ownerEpoch: epoch, connectionToken: token, reason: reason)
            output.sendBuffer.send(.ownerEvict, to: address) { message.encode(into: &$0) }
        }
        if session.pointee.isConnected {
            let connection = connections[pointer: session.pointee.connection].pointee
            evict(connection.address, connection.token, OwnerEpoch(session.pointee.ownerEpoch))
        }
        // If the rules deny every member, the group counts as offline. Disconnecting clean members
        // would then only end the group, and drop its backlog.
        guard let leases = session.pointee.leases, leases.hasReader else { return }
        for member in leases.members {
            evict(member.address, member.token, member.ownerEpoch)
        }
    }

    // MARK: Progress

    /// Responds to a progress query. A delayed acknowledgement is due once the subscriber has
    /// reduced its backlog to the level at which the congestion began. A subscriber that reconnects
    /// to a full queue therefore only has to keep up with its publishers. It does not have to drain
    /// the queue before the timeout.
    func progress(_ query: ProgressQuery, _ ticket: QueryTicket, _ output: MachineOutput) {
        var progress = QueueProgress()
        defer {
            output.respond(ticket) { writer in
                writer.append(status: .ok)
                progress.encode(into: &writer)
            }
        }
        let index = find(query.session)
        if index >= 0 { unpackQueue(index) }
        guard index >= 0, let queue = sessions[index].pointee.queue else { return }
        let session = sessions[index]
        progress.oldestSequence = queue.oldestSequence ?? .max
        progress.newestSequence = session.pointee.nextSequence - 1
        progress.consumed = progress.newestSequence - UInt64(queue.messages)
        let storage =
            session.pointee.role.livesWithTenant
            ? query.tenantLevel.forFetchedQueue : query.tenantLevel
        let capacity = capacity(index, backlogBytesMax: query.backlogBytesMax, storage)
        guard session.pointee.hasConnectedSubscriber, !session.pointee.role.delaysOnlyWhenFull
        else {
            if capacity.isExceeded(queue) { progress.state = .full }
            return
        }
        if session.pointee.kind == .group { recordPresence(index, output) }
        guard queue.messages > 0 else { return }
        progress.state = .draining
        progress.ownerEpoch = OwnerEpoch(session.pointee.ownerEpoch)
        if let timeout = query.timeout, timeout.ownerEpoch == progress.ownerEpoch,
            progress.consumed < timeout.target
        {
            let isBudget =
                capacity.isNearlyFull(queue)
                && !self.capacity(index, backlogBytesMax: nil).isNearlyFull(queue)
            disconnectSubscribers(index, isBudget ? .overBudget : .slowConsumer, output)
        }
        guard capacity.isNearlyFull(queue) else { return }
        let level = queue.congestionLevel == 0 ? queue.messages : queue.congestionLevel
        queue.congestionLevel = min(level, queue.messages)
        let surplus = UInt64(queue.messages - queue.congestionLevel)
        progress.state = .congested
        progress.target =
            progress.consumed
            + max(surplus, InboxLimits.progressMin(backlog: UInt64(queue.messages)))
    }

    // MARK: Connected members of groups

    /// On the leader, proposes a command that records whether a group has connected members, if
    /// that has changed.
    func recordPresence(_ index: Int32, _ output: MachineOutput) {
        let isConnected = sessions[index].pointee.leases?.hasReader == true
        guard isConnected != sessions[index].pointee.hasConnectedSubscriber else { return }
        let command = GroupPresenceCommand(group: name(index), hasConnectedMember: isConnected)
        propose(.groupPresence(command), for: index, output)
    }

    func groupPresence(_ command: GroupPresenceCommand, _ output: MachineOutput) {
        let index = find(command.group)
        guard index >= 0, sessions[index].pointee.kind == .group else {
            return output.result.append(status: .noSession)
        }
        output.result.append(status: .ok)
        guard extras(index).group.hasConnectedMember != command.hasConnectedMember else { return }
        extras(index).group.hasConnectedMember = command.hasConnectedMember
        // A join is too early to end the wait, because its SUBSCRIBE can still fail.
        if command.hasConnectedMember, !extras(index).group.members.isEmpty {
            stopAwaitingMembers(index)
        }
        sessions[index].pointee.queue?.congestionLevel = 0
        putMeta(index, output)
        // Members may have connected or disconnected while the command was being committed.
        if leaderTerm != nil { recordPresence(index, output) }
    }
}

extension QueueLimits {
    @inline(__always)
    func hasHalfLeft(messages: UInt32, bytes: UInt64) -> Bool {
        (messagesMax == 0 || messages <= messagesMax / 2)
            && (bytesMax == 0 || bytes <= bytesMax / 2)
    }
}

extension QueueCapacity {
    fileprivate func isNearlyFull(_ queue: SessionQueue) -> Bool {
        queue.reliableMessages > InboxLimits.nearlyFull(messages)
            || queue.countedBytes > InboxLimits.nearlyFull(min(bytes, budgetBytes))
    }

    fileprivate func isExceeded(_ queue: SessionQueue) -> Bool {
        queue.reliableMessages > messages || queue.countedBytes > min(bytes, budgetBytes)
    }
}

extension SessionQueue {
    /// The number of QoS 1 and 2 messages. Like the next two, it leaves out the `DeniedEntries`.
    var reliableMessages: UInt64 {
        UInt64(messages &- qos0Messages &- denied.reliableMessages)
    }
    fileprivate var countedQoS0Messages: UInt64 { UInt64(qos0Messages &- denied.qos0Messages) }
    fileprivate var countedBytes: UInt64 { bytes &- UInt64(denied.bytes) }

    func isBelowHalf(_ limits: QueueLimits) -> Bool {
        limits.hasHalfLeft(messages: messages, bytes: bytes)
    }

    /// Called on the leader after each insert. Returns true once when the queue passes three
    /// quarters of a limit or of its share of the disk, and again only after it was below half.
    @inline(__always)
    func becomesNearlyFull(_ limits: QueueLimits, _ terms: InsertTerms?) -> Bool {
        let messagesMax = limits.messagesMax == 0 ? .max : UInt64(limits.messagesMax)
        let share = max(terms?.backlogBytesMax ?? .max, InboxLimits.budgetFreeBytesOffline)
        let bytesMax = min(limits.bytesMax == 0 ? .max : limits.bytesMax, share)
        if reliableMessages <= messagesMax / 2, countedBytes <= bytesMax / 2 {
            wasNearlyFull = false
            return false
        }
        guard !wasNearlyFull else { return false }
        wasNearlyFull =
            reliableMessages > InboxLimits.nearlyFull(messagesMax)
            || countedBytes > InboxLimits.nearlyFull(bytesMax)
        return wasNearlyFull
    }
}
