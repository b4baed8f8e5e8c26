import Base
import Dist
import Inbox
import Policy

/// What the `DirectRouter` needs from the trackers, the lines and the inserts.
extension PublishRouter {
    func trackDirect(_ progress: inout FanOutProgress, _ legCount: Int) -> TrackerRef {
        let tracker = track(&progress, legCount)
        trackers[tracker].pointee.isDirect = true
        return tracker
    }

    /// Records that a leg has been handed back. Returns whether it was the first of its publish.
    func endDirect(_ tracker: TrackerRef) -> Bool {
        exchange(&trackers[tracker].pointee.isDirect, with: false)
    }

    /// The subscriber's PUBACK takes the place of a commit.
    func directLegDone(_ tracker: TrackerRef) {
        trackers[tracker].pointee.isStored = true
        fanOutLegDone(tracker)
    }

    func origin(of tracker: TrackerRef) -> PublishOrigin { trackers[tracker].pointee.origin }

    /// The key of the publish's line.
    func publisher(of tracker: TrackerRef) -> UInt64? {
        trackers[tracker].pointee.source?.publisher
    }

    @inline(__always)
    func hasLine(_ publisher: UInt64) -> Bool { lines.contains(publisher) }

    /// Makes a message wait until `resumeLine` is called for its publisher.
    @inline(never)
    func waitInLine(_ message: inout Message, _ plan: RoutePlan, _ origin: PublishOrigin) {
        // Only the first publish of a line is fanned out.
        let publish = lines[message.publisherHash]?.first ?? join(&message, origin)
        plan.retain()
        // The plan may be older than the cache, so it is looked up again.
        publish.state = .routed(plan, changes: routing.changes &- 1)
    }

    /// The persistent member of an ordered group that gets a message, unless a hand-over may have
    /// to come first.
    func settledMember(for message: inout Message, of group: PlanGroup, _ plan: RoutePlan)
        -> PlanMember?
    {
        let member = plan.members[
            plan.orderedMember(of: group, publisherHash: message.publisherHash)]
        guard member.isStored, !member.hasEnded else { return nil }
        guard groupOrder.hasDiversions else { return member }
        let name = SessionName(tenant: Array(message.tenantName), clientID: plan.inboxID(of: group))
        return groupOrder.diversion(ofOrdered: name, message.tenant) == nil ? member : nil
    }

    /// Ends the direct leg of a publish, and inserts its message instead. Its checks are done, and
    /// its publisher cannot be slowed any more.
    func storeHandedBack(
        _ message: inout Message, for place: PlanPlace, mark: DirectMark?, of tracker: TrackerRef
    ) {
        var progress = FanOutProgress(origin: trackers[tracker].pointee.origin, waits: true)
        progress.tracker = tracker
        progress.source = trackers[tracker].pointee.source
        // The message would overtake the repetition of an earlier one.
        if let reason = departures.failure(before: progress.origin) {
            refuseUnrouted(message, .none, reason)
            return fanOutLegFailed(tracker, .refused(.implementationSpecificError))
        }
        guard let plan = progress.source?.plan else {
            invariantFailed("a direct message has no route plan")
        }
        inserts.handedBack = mark?.words ?? []
        store(&message, for: place, plan, &progress)
        inserts.handedBack = nil
        fanOutLegDone(tracker)
        // A refused insert must stop its publisher before the next message overtakes it.
        if !services.operations.refusedInserts.isEmpty { failRefusedInserts() }
    }

    private func store(
        _ message: inout Message, for place: PlanPlace, _ plan: RoutePlan,
        _ progress: inout FanOutProgress
    ) {
        switch place {
        case .session(let position):
            var receivers = StoredReceivers(
                plan, publisherHash: message.publisherHash, tenant: message.tenantName)
            let receiver = (0...position).compactMap { _ in receivers.next() }.suffix(1)
            store(&message, receiver, nil, &progress)
        case .group(let index):
            let group = plan.groups[Int(index)]
            guard group.isOrdered else { return storeForGroup(&message, plan, group, &progress) }
            let member = plan.orderedMember(of: group, publisherHash: message.publisherHash)
            storeForMember(
                &message, plan.members[member], of: group, plan, progress.origin, &progress)
        }
    }
}
