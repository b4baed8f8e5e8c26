import Base
import MQTT
import RangeAPI

/// Subscriptions of persistent sessions, and the intents that update their routes in dist.
///
/// An intent is recorded in the same commit as the subscription change and is kept until
/// `completeIntents`. A route change therefore survives the failure of the worker that was to apply
/// it. The worker that proposed the subscription change applies its intents, as long as its node is
/// alive. The intents of a fenced node and those created when a session ends are sent to the home
/// worker, and are retried until they complete.
///
/// Changes of one filter are serialized, because dist may receive them in any order. Until the
/// intent of one change is completed, the next change returns `busy`. Only a move to another mount
/// point cannot wait; see `InboxMachine+MountPoints`.
extension InboxMachine {
    /// Returns the persistent session that a command from its owner or from an administrator
    /// targets. Otherwise writes the error status and returns nil.
    func owned(
        _ name: SessionName, _ epoch: OwnerEpoch, _ output: MachineOutput
    ) -> Int32? {
        let index = find(name)
        guard index >= 0, sessions[index].pointee.kind == .stored else {
            output.result.append(status: .noSession)
            return nil
        }
        guard epoch == .none || epoch.rawValue == sessions[index].pointee.ownerEpoch else {
            output.result.append(status: .staleOwner)
            return nil
        }
        return index
    }

    func subscribe(
        _ command: SubscribeCommand, _ position: ApplyPosition, _ output: MachineOutput
    ) {
        guard let index = owned(command.session, command.ownerEpoch, output) else { return }
        let session = sessions[index]
        var result = SubscriptionResult(incarnation: session.pointee.incarnation, items: [])
        let first = session.pointee.nextNumber
        for subscription in command.subscriptions {
            if isBusy(index, subscription.filter, before: first, output) {
                result.items.append(.init(outcome: .busy, intent: 0))
                continue
            }
            let old = session.pointee.bytes.subscription(subscription.filter)
            if old == nil,
                session.pointee.hasFilters(atLeast: command.filtersMax)
                    || !session.pointee.hasRoomForIntent
            {
                result.items.append(.init(outcome: .quotaExceeded, intent: 0))
                continue
            }
            let isKnown = old == subscription && !session.pointee.hasIntent(subscription.filter)
            var intent: UInt64 = 0
            if !isKnown {
                putSubscription(index, subscription, isNew: old == nil, output)
            }
            if !isKnown, keptRoute(for: subscription.filter, of: index) == nil {
                intent = addIntent(
                    index, isAddition: true, subscription, carrier: command.carrier, output)
            }
            result.items.append(.init(outcome: old == nil ? .changed : .replaced, intent: intent))
        }
        finishSubscriptions(index, result, output)
    }

    /// Handles `InboxQuery.resubscribe`. A subscription without an intent has its route.
    func resubscribe(_ command: SubscribeCommand, _ ticket: QueryTicket, _ output: MachineOutput) {
        let index = find(command.session)
        var result = SubscriptionResult(incarnation: 0, items: [])
        func isKnown(_ subscription: StoredSubscription) -> Bool {
            sessions[index].pointee.bytes.subscription(subscription.filter) == subscription
                && !sessions[index].pointee.hasIntent(subscription.filter)
        }
        if index >= 0, sessions[index].pointee.kind == .stored,
            sessions[index].pointee.ownerEpoch == command.ownerEpoch.rawValue,
            command.subscriptions.allSatisfy(isKnown)
        {
            result.incarnation = sessions[index].pointee.incarnation
            result.items = command.subscriptions.map { _ in .init(outcome: .replaced, intent: 0) }
        }
        output.respond(ticket) { writer in
            writer.append(status: .ok)
            result.encode(into: &writer)
        }
    }

    func unsubscribe(
        _ command: UnsubscribeCommand, _ position: ApplyPosition, _ output: MachineOutput
    ) {
        guard let index = owned(command.session, command.ownerEpoch, output) else { return }
        let session = sessions[index]
        var result = SubscriptionResult(incarnation: session.pointee.incarnation, items: [])
        let first = session.pointee.nextNumber
        for filter in command.filters {
            if isBusy(index, filter, before: first, output) {
                result.items.append(.init(outcome: .busy, intent: 0))
                continue
            }
            let wasReplay =
                position.version.unsubscribesReplays && removeReplay(filter, index, output)
            guard let old = session.pointee.bytes.subscription(filter) else {
                result.items.append(.init(outcome: wasReplay ? .changed : .absent, intent: 0))
                continue
            }
            deleteSubscription(index, filter, output)
            rememberGroup(of: filter, index, output)
            let intent = addIntent(
                index, isAddition: false, old, carrier: command.carrier, output)
            result.items.append(.init(outcome: .changed, intent: intent))
        }
        finishSubscriptions(index, result, output)
    }

    /// Sets the filters of a stream's partition or a declared group, which must have no intents.
    /// The home worker changes the routes.
    func setFilters(
        _ filters: [[UInt8]], options: UInt8 = 1, of index: Int32, removesOthers: Bool,
        _ output: MachineOutput
    ) {
        let first = sessions[index].pointee.nextNumber
        for filter in filters {
            let subscription = StoredSubscription(filter: filter, options: options)
            let old = sessions[index].pointee.bytes.subscription(filter)
            guard old != subscription else { continue }
            putSubscription(index, subscription, isNew: old == nil, output)
            _ = addIntent(index, isAddition: true, subscription, output)
        }
        for old in subscriptionPage(index, skip: 0, bytesMax: .max).subscriptions
        where removesOthers && !filters.contains(old.filter) {
            deleteSubscription(index, old.filter, output)
            _ = addIntent(index, isAddition: false, old, output)
        }
        emitIntents(index, from: first, output)
    }

    func deleteSubscription(_ index: Int32, _ filter: [UInt8], _ output: MachineOutput) {
        sessions[index].pointee.bytes.removeSubscription(filter)
        sessions[index].pointee.subscriptionCount -= 1
        subscriptionTotal -= 1
        countSubscription(index, filter, -1)
        beginKey(index, .subscription, filter)
        delete(output)
    }

    private func finishSubscriptions(
        _ index: Int32, _ result: SubscriptionResult, _ output: MachineOutput
    ) {
        putCounters(index, output)
        output.result.append(status: .ok)
        result.encode(into: &output.result)
    }

    /// Whether an earlier change of the filter is pending. A change by an earlier incarnation of
    /// the session does not block, because routes carry their incarnation.
    private func isBusy(
        _ index: Int32, _ filter: [UInt8], before number: UInt64, _ output: MachineOutput
    ) -> Bool {
        guard let extras = sessions[index].pointee.extras,
            extras.intents.mayHaveIntent(before: number)
        else { return false }
        let numbers = extras.intents.numbers(of: filter)
        let incarnation = sessions[index].pointee.incarnation
        guard let oldest = numbers.first(where: { extras.intents[$0]?.incarnation == incarnation }),
            oldest < number, let other = extras.intents[oldest]
        else { return false }
        if other.carrier.isHomeWorker,
            other.emittedAt + InboxLimits.blockingIntentRetryMilliseconds <= time.milliseconds
        {
            emit(numbers.compactMap { extras.intents[$0] }, of: index, output)
        }
        return true
    }

    func putSubscription(
        _ index: Int32, _ subscription: StoredSubscription, isNew: Bool, _ output: MachineOutput
    ) {
        let session = sessions[index]
        session.pointee.bytes.putSubscription(subscription)
        if isNew {
            session.pointee.subscriptionCount += 1
            subscriptionTotal += 1
            countSubscription(index, subscription.filter, 1)
        }
        beginKey(index, .subscription, subscription.filter)
        beginValue()
        value.append(subscription.options)
        value.append(bigEndian: subscription.subscriptionID)
        put(output)
    }

    func addIntent(
        _ index: Int32, isAddition: Bool, _ subscription: StoredSubscription,
        of incarnation: UInt64? = nil, carrier: IntentCarrier = .home,
        _ output: MachineOutput
    ) -> UInt64 {
        // The proposer applies the intent. The home worker is used only if the proposer does not.
        let intent = SessionExtras.Intent(
            number: nextNumber(index), isAddition: isAddition,
            incarnation: incarnation ?? sessions[index].pointee.incarnation,
            subscription: subscription, carrier: carrier, emittedAt: time.milliseconds)
        extras(index).intents.append(intent)
        addWork(index)
        encode(intent, of: index)
        insert(output)
        return intent.number
    }

    /// Fills the scratch key and value with the row of an intent.
    private func encode(_ intent: SessionExtras.Intent, of index: Int32) {
        beginKey(index, .intent, intent.number)
        beginValue()
        value.append(intent.isAddition ? 1 : 0)
        value.append(bigEndian: intent.incarnation)
        intent.subscription.encode(into: &value)
        intent.carrier.encode(into: &value)
    }

    /// Reassigns the intents of a fenced node epoch to the home worker. Returns false if there were
    /// none.
    func takeOverIntents(
        _ index: Int32, of node: NodeID, through epoch: LivenessEpoch, _ output: MachineOutput
    ) -> Bool {
        guard let extras = sessions[index].pointee.extras else { return false }
        let lost = extras.intents.all().filter {
            $0.carrier.node == node && $0.carrier.epoch <= epoch
        }
        guard let first = lost.first else { return false }
        keepReplays(of: lost, index, output)
        for intent in lost { reassign(intent, to: .home, of: index, output) }
        emitIntents(index, from: first.number, output)
        return true
    }

    func reassign(
        _ intent: SessionExtras.Intent, to carrier: IntentCarrier, of index: Int32,
        _ output: MachineOutput
    ) {
        var intent = intent
        intent.carrier = carrier
        extras(index).intents.update(intent)
        encode(intent, of: index)
        put(output)
    }

    func completeIntents(_ command: CompleteIntentsCommand, _ output: MachineOutput) {
        let index = find(command.session)
        var result = CompleteIntentsResult(incarnation: 0, items: [])
        guard index >= 0 else {
            result.items = command.intents.map { _ in .init(wasOpen: false, isWanted: false) }
            output.result.append(status: .ok)
            return result.encode(into: &output.result)
        }
        let session = sessions[index]
        result.incarnation = session.pointee.incarnation
        let isStored = session.pointee.hasQueue
        result.items.reserveCapacity(command.intents.count)
        lazy var last = Dictionary(
            command.intents.enumerated().map { (ByteKey($0.element.filter), $0.offset) },
            uniquingKeysWith: { $1 })
        for (position, intent) in command.intents.enumerated() {
            let done = removeIntent(index, intent.number, output)
            let filter = done?.subscription.filter ?? intent.filter
            let isWanted = isStored && session.pointee.bytes.hasSubscription(filter)
            result.items.append(.init(wasOpen: done != nil, isWanted: isWanted))
            // Nothing can have overtaken a change that its own worker has completed in time.
            if let done, !command.isLate, isStored, done.incarnation == result.incarnation,
                done.carrier != .move
            {
                continue
            }
            let wanted = isWanted ? session.pointee.bytes.subscription(filter) : nil
            // Intents in one command were applied by one worker in this order, so only the last one
            // for each filter matters.
            if let later = last[ByteKey(filter)], later > position { continue }
            if done?.subscription.options == StoredSubscription.endedMark,
                keptRoute(for: filter, of: index) == done?.incarnation
            {
                continue
            }
            if let done, done.isAddition, !isStored || done.incarnation != result.incarnation {
                // The intent's incarnation has ended, and the removal issued at its end may have
                // reached dist before this addition.
                removeLate(index, done, output)
            } else if let done, done.carrier == .move {
                recordMovedRoute(index, output)
                // A move does not wait for earlier changes of its filters, so any may be late.
                if done.leaves(wanted, of: result.incarnation) { continue }
                repairRoute(index, filter, wanted, carrier: .move, output)
            } else if done.map({ command.isLate && !$0.leaves(wanted, of: result.incarnation) })
                ?? true
            {
                repairRoute(index, filter, wanted, output)
            }
        }
        if session.pointee.kind == .group, result.items.contains(where: \.wasOpen) {
            groupRouteChanged(index, output)
        }
        if session.pointee.extras?.hasWork == false { dropWork(index) }
        trim(index)
        if session.pointee.kind == .residue { putMetaOrRemove(index, output) }
        output.result.append(status: .ok)
        result.encode(into: &output.result)
    }

    /// Adds an intent that makes a route match the current subscription. This is needed when two
    /// workers applied the same intent, or when an intent was applied late and the subscription has
    /// changed since. In both cases the old change may have reached dist after a newer one.
    private func repairRoute(
        _ index: Int32, _ filter: [UInt8], _ wanted: StoredSubscription?,
        carrier: IntentCarrier = .home, _ output: MachineOutput
    ) {
        guard sessions[index].pointee.hasRoomForIntent, keptRoute(for: filter, of: index) == nil
        else { return }
        let subscription = wanted ?? StoredSubscription(filter: filter, options: 0)
        let number = addIntent(
            index, isAddition: wanted != nil, subscription, carrier: carrier, output)
        putCounters(index, output)
        emitIntents(index, from: number, output)
    }

    /// Makes the home worker apply every subscription again, unless it is being applied anyway.
    func renewRoutes(of index: Int32, _ output: MachineOutput) {
        guard sessions[index].pointee.subscriptionCount > 0 else { return }
        let first = sessions[index].pointee.nextNumber
        for subscription in subscriptionPage(index, skip: 0, bytesMax: .max).subscriptions
        where !sessions[index].pointee.hasIntent(subscription.filter) {
            _ = addIntent(index, isAddition: true, subscription, output)
        }
        putCounters(index, output)
        emitIntents(index, from: first, output)
    }

    private func removeLate(
        _ index: Int32, _ done: SessionExtras.Intent, _ output: MachineOutput
    ) {
        guard sessions[index].pointee.hasRoomForIntent else { return }
        let number = addIntent(
            index, isAddition: false, done.subscription, of: done.incarnation, output)
        putCounters(index, output)
        emitIntents(index, from: number, output)
    }

    private func removeIntent(
        _ index: Int32, _ number: UInt64, _ output: MachineOutput
    ) -> SessionExtras.Intent? {
        guard let intent = sessions[index].pointee.extras?.intents.remove(number) else {
            return nil
        }
        beginKey(index, .intent, number)
        delete(output)
        return intent
    }

    /// Removes all subscriptions of an ending session and asks the home worker to remove their
    /// routes.
    func removeAllSubscriptions(_ index: Int32, _ output: MachineOutput) {
        let session = sessions[index]
        var all: [StoredSubscription] = []
        session.pointee.bytes.forEachSubscription {
            all.append($0)
            return true
        }
        guard !all.isEmpty else { return }
        session.pointee.bytes.removeSubscriptions()
        subscriptionTotal -= UInt64(session.pointee.subscriptionCount)
        session.pointee.subscriptionCount = 0
        let firstNumber = session.pointee.nextNumber
        for var subscription in all {
            countSubscription(index, subscription.filter, -1)
            beginKey(index, .subscription, subscription.filter)
            delete(output)
            let isKept =
                keptRoute(for: subscription.filter, of: index) == session.pointee.incarnation
            if isKept { subscription.options = StoredSubscription.endedMark }
            _ = addIntent(index, isAddition: isKept, subscription, output)
        }
        emitIntents(index, from: firstNumber, output)
    }

    /// Removes an ending session from the groups that it has unsubscribed from. It is still a
    /// member if its connection ended before it had finished its leases.
    func leaveFormerGroups(_ index: Int32, _ output: MachineOutput) {
        guard version.keepsLeasesOfLeavers,
            let groups = sessions[index].pointee.extras?.formerGroups, !groups.isEmpty
        else { return }
        let first = sessions[index].pointee.nextNumber
        for filter in groups.map({ Array($0.dropFirst()) })
        where sessions[index].pointee.bytes.subscription(filter) == nil {
            let subscription = StoredSubscription(filter: filter, options: 0)
            _ = addIntent(index, isAddition: false, subscription, output)
        }
        emitIntents(index, from: first, output)
    }

    /// Sends the home worker its pending intents, starting at `number`.
    func emitIntents(_ index: Int32, from number: UInt64, _ output: MachineOutput) {
        let pending = sessions[index].pointee.extras?.intents.all(from: number) ?? []
        emit(pending.filter(\.carrier.isHomeWorker), of: index, output)
    }

    /// Sends the home worker the intents that have not been completed within their timeout.
    func emitOverdueIntents(_ index: Int32, _ output: MachineOutput) {
        let overdue = sessions[index].pointee.extras?.intents.all().filter {
            let patience =
                $0.carrier.isHomeWorker
                ? InboxLimits.retryMilliseconds : InboxLimits.abandonedMilliseconds
            return $0.emittedAt + patience <= time.milliseconds
        }
        emit(overdue ?? [], of: index, output)
    }

    private func emit(_ chosen: [SessionExtras.Intent], of index: Int32, _ output: MachineOutput) {
        guard leaderTerm != nil, let extras = sessions[index].pointee.extras else { return }
        for var intent in chosen {
            intent.emittedAt = time.milliseconds
            extras.intents.update(intent)
        }
        let name = name(index)
        var rest = chosen[...]
        while !rest.isEmpty {
            let page = Array(rest.prefix(InboxLimits.intentsPerMessage))
            rest = rest.dropFirst(page.count)
            output.sendBuffer.send(.intentReady, to: options.home) { writer in
                writer.append(InboxLimits.formatVersion)
                name.encode(into: &writer)
                writer.append(list16: page) {
                    $0.append(bigEndian: $1.number)
                    $0.append($1.isAddition ? 1 : 0)
                    $0.append(bigEndian: $1.incarnation)
                    $1.announced.encode(into: &$0)
                }
            }
        }
    }

    /// Returns as many subscriptions as fit in `bytesMax`, omitting the first `skip`.
    func subscriptionPage(_ index: Int32, skip: Int, bytesMax: Int) -> SubscriptionsResponse {
        var response = SubscriptionsResponse(subscriptions: [], hasMore: false)
        var bytes = 0
        sessions[index].pointee.bytes.forEachSubscription(skipping: skip) { subscription in
            bytes += subscription.filter.count + 7
            if bytes > bytesMax {
                response.hasMore = true
                return false
            }
            response.subscriptions.append(subscription)
            return true
        }
        return response
    }
}

extension SessionExtras.Intent {
    /// The subscription for the home worker, which must know that a member arrives by a move.
    fileprivate var announced: StoredSubscription {
        guard isAddition, carrier == .move, TopicPrefix(of: subscription.filter)?.isShared == true
        else { return subscription }
        var marked = subscription
        marked.options |= StoredSubscription.movedMark
        return marked
    }
}

extension Session {
    /// `most` is a `SubscribeCommand.filtersMax`.
    fileprivate func hasFilters(atLeast most: UInt32) -> Bool {
        most == SubscribeCommand.noneNew || most > 0 && subscriptionCount >= most
    }

    var hasRoomForIntent: Bool { extras?.intents.count ?? 0 < InboxLimits.intentsMax }

    fileprivate func hasIntent(_ filter: [UInt8]) -> Bool {
        extras?.intents.numbers(of: filter).isEmpty == false
    }
}
