import Base
import Inbox
import MQTT
import Policy

/// Handles UNSUBSCRIBE, and removes the subscriptions of a session that ends.
extension SubscriptionHandler {
    func handleUnsubscribe(
        _ packet: UnsubscribePacket, _ bytes: RawSpan, _ session: SessionHandle
    ) {
        let task = SubscribeTask(
            session: session.ref, packetID: packet.packetID, isSubscribe: false)
        if add(packet, bytes, to: task, session) { startUnsubscribing(task, session) }
    }

    /// Checks the packet's filters. Returns false if that has closed the connection.
    func add(
        _ packet: UnsubscribePacket, _ bytes: RawSpan, to task: SubscribeTask,
        _ session: SessionHandle
    ) -> Bool {
        let most = services.tenants[session.pointee.tenant].pointee.settings.filtersPerPacketMax
        if packet.entryCount > most {
            services.disconnect(
                session, .quotaExceeded,
                .disconnect(.tooLargeUnsubscription(max: most, actual: packet.entryCount)))
            return false
        }
        let isInUse = isInUse(packet.packetID, session)
        var position = 0
        while let filter = packet.next(bytes, &position) {
            if disconnectIfMalformed(filter, bytes, session) { return false }
            let name = accessChecker.mounted(filter: bytes.array(filter), session)
            let isFilter = name.count <= UInt16.max && TopicFilter.isValid(name)
            let code: ReasonCode =
                isInUse ? .packetIdentifierInUse : isFilter ? .success : .topicFilterInvalid
            task.entries.append(
                SubscribeTask.Entry(
                    filter: accessChecker.subscription(meantBy: name, session),
                    options: SubscriptionOptions(rawValue: 0),
                    code: code))
        }
        return true
    }

    func startUnsubscribing(_ task: SubscribeTask, _ session: SessionHandle) {
        guard accessChecker.queryFilterPermissions(task, session),
            !disconnectIfDenied(task, session)
        else {
            return
        }
        guard limitUnsubscribing(task, session) else { return }
        services.pauseInput(session, for: .controlPacket)
        if session.pointee.windows.isStored {
            unsubscribeStored(task, session)
        } else {
            unsubscribeTransient(task, session)
        }
    }

    /// Closes an MQTT 3.x connection whose UNSUBSCRIBE is denied, because its UNSUBACK has no
    /// reason codes. Returns whether it did.
    private func disconnectIfDenied(_ task: SubscribeTask, _ session: SessionHandle) -> Bool {
        reportDisallowed(task, session)
        let isRefused = task.entries.contains {
            $0.code == .notAuthorized || $0.code == .implementationSpecificError
        }
        guard isRefused, session.pointee.windows.version != .v5 else { return false }
        services.closeConnection(
            session, .disconnect(.byServer),
            because: EventCause("UNSUBSCRIBE is not permitted", "authorisation.file"))
        return true
    }

    // MARK: Transient sessions

    func unsubscribeTransient(_ task: SubscribeTask, _ session: SessionHandle) {
        task.waiting = 1
        streams?.unsubscribe(task, session)
        for position in task.entries.indices where task.entries[position].changesRoute {
            if leaveFilter(task.entries[position].filter, session) {
                services.reportRoute(task, position, session)
            } else {
                task.entries[position].code = .noSubscriptionExisted
            }
        }
        arrived(task)
    }

    /// Unsubscribes a session from a filter and from its shared group. Returns false if it was not
    /// subscribed.
    func leaveFilter(_ filter: [UInt8], _ session: SessionHandle) -> Bool {
        groupHandler.leaveGroup(filter, session)
        let tenant = UInt32(bitPattern: session.pointee.tenant.index)
        let removal = filter.withUnsafeBytes {
            services.filters.unsubscribe(
                tenant: tenant, filter: $0, session: session.index,
                isMember: SharedName(filter) != nil)
        }
        switch removal {
        case .notSubscribed: return false
        case .left(let slot): forget(slot, session)
        case .last(let vacated):
            forget(vacated.token.slot, session)
            if !removeRoute(vacated) { reportLeftBehind(filter, session) }
        }
        giveBackSubscription(filter, session)
        return true
    }

    private func forget(_ slot: UInt32, _ session: SessionHandle) {
        services.metrics[.subscriptions] &-= 1
        services.unsubscriptions &+= 1
        if let position = session.pointee.filters.firstIndex(of: slot) {
            session.pointee.filters.remove(at: position)
        }
    }

    /// Removes one subscription of a session that is ending.
    func dropFilter(_ slot: UInt32, _ session: SessionHandle) {
        services.metrics[.subscriptions] &-= 1
        if let filter = services.filters.filter(slot: slot)?.filter {
            giveBackSubscription([UInt8](filter), session)
        }
        guard case .last(let vacated) = services.filters.remove(session: session.index, slot: slot)
        else {
            return
        }
        // The route of a group's member attracts messages until it is removed.
        if vacated.isMember || services.subscribing.hasRoom(session.pointee.tenant) {
            removeRoute(vacated)
        } else {
            services.subscribing.wait(
                .removal(vacated), of: session.pointee.tenant, now: services.now)
        }
    }

    // MARK: Persistent sessions

    private func unsubscribeStored(_ task: SubscribeTask, _ session: SessionHandle) {
        task.waiting = 1
        defer { arrived(task) }
        streams?.unsubscribe(task, session)
        let valid = task.entries.indices.filter { task.entries[$0].changesRoute }
        guard !valid.isEmpty, services.find(task.session) != nil else { return }
        task.charge = services.subscribing.charge(valid.count, to: session.pointee.tenant)
        if session.pointee.stored?.hasOtherMountPoint == true {
            return removeWithUnmoved(task, valid, session)
        }
        removeSubscriptions(task, valid, session)
    }

    /// A session that has not moved yet may have a filter under its stored prefix too. Its move
    /// would turn that one into the filter that the client has given up.
    @inline(never)
    private func removeWithUnmoved(_ task: SubscribeTask, _ valid: [Int], _ session: SessionHandle)
    {
        let name = services.sessionName(session)
        let prefix = services.sessions.mounts[session]?.prefix ?? []
        task.waiting += 1
        let isSent = services.query(.show(name), about: name) { [self] response in
            guard let stored = response.flatMap(SessionSummary.decode)?.mountPoint,
                let session = services.find(task.session)
            else { return failStored(task, valid) }
            let removal = SubscribeTask(
                session: task.session, packetID: task.packetID, isSubscribe: false)
            removal.origin = task
            removal.charge = exchange(&task.charge, with: .none)
            removal.entries = task.entries
            var positions = valid
            for var entry in task.entries {
                let unmoved = StoredSubscription.unmovedFilter(
                    of: entry.filter, stored: stored, connection: prefix)
                if let unmoved, entry.changesRoute {
                    entry.filter = unmoved
                    positions.append(removal.entries.count)
                } else {
                    entry.code = .noSubscriptionExisted
                }
                removal.entries.append(entry)
            }
            removeSubscriptions(removal, positions, session)
        }
        if !isSent { failStored(task, valid) }
    }

    func removeSubscriptions(_ task: SubscribeTask, _ valid: [Int], _ session: SessionHandle) {
        guard valid.count <= InboxLimits.itemsPerCommandMax else {
            return task.divide(valid).forEach { removeSubscriptions(task, $0, session) }
        }
        let name = services.sessionName(session)
        session.pointee.stored?.expectsResubscribe = false
        let command = UnsubscribeCommand(
            session: name, ownerEpoch: session.pointee.ownerEpoch,
            filters: valid.map { task.entries[$0].filter },
            carrier: IntentCarrier(node: services.address.node, epoch: services.epoch))
        task.name = name
        task.waiting += 1
        let accepted = services.propose(
            .inbox, InboxKeys.routingKey(name),
            .storedSubscription(task, valid, session.pointee.tenant)
        ) { InboxCommand.unsubscribe(command).encode(into: &$0) }
        if !accepted { failStored(task, valid) }
    }
}
