import Base
import Dist
import Inbox
import KV
import Policy

/// Ends the legs of direct messages, and stores those that are handed back.
extension DirectRouter {
    func receiveResponse(_ body: RawSpan) {
        guard let response = try? DirectResponse(body) else {
            return services.metrics[.damagedFrames] &+= 1
        }
        handle(response)
    }

    func receiveInvitation(_ body: RawSpan, from sender: WorkerAddress) {
        switch try? InvitationMessage(body) {
        case nil: services.metrics[.damagedFrames] &+= 1
        case .response(let subject, let invitation)?:
            shortcuts.record(invitation: invitation, for: subject)
        case .request(let subject, let token, let epoch, let group)?:
            guard !services.cluster.isLost(sender.node) else { return }
            let invitation = deliverer.invite(SessionRef(token: token), epoch, group: group)
            services.sendBuffer.send(.invitation, to: sender) {
                InvitationMessage.response(subject, invitation: invitation).encode(into: &$0)
            }
        }
    }

    /// Whether `endTurn` has work.
    @inline(__always)
    var hasResults: Bool { deliverer.hasOwnResponses || shortcuts.hasFreedLines }

    @inline(never)
    func endTurn() {
        deliverer.takeOwnResponses(handle)
        for line in shortcuts.takeFreedLines() { router.resumeLine(of: line) }
    }

    /// Stores what is open to a node's process, which will never respond.
    func forgetLegs(to node: NodeID) {
        shortcuts.closeShortcuts(to: node)
        for ticket in legs.tickets(to: node) {
            CoverageMark.directLegLost.reach()
            handle(DirectResponse(ticket: ticket, cause: .nodeLost))
        }
    }

    private func handle(_ response: DirectResponse) {
        guard var leg = legs.close(response.ticket) else { return }
        defer { leg.record.release() }
        router.releaseStored(&leg.charge)
        leg.shortcut.openLegs -= 1
        leg.way.openLegs -= 1
        leg.way.progressAt = services.now
        let publisher = router.publisher(of: leg.tracker)
        let count = router.origin(of: leg.tracker).publishCount
        if let cause = response.cause {
            let doneCount = min(Int(response.doneCount), count)
            services.metrics[cause.metric] &+= UInt64(count - doneCount)
            recordDone(doneCount, of: leg)
            if leg.way.isCurrent { shortcuts.close(leg.shortcut) }
            let marks =
                cause == .nodeLost
                ? Array(repeating: leg.way.lostMark, count: count) : response.marks
            store(leg, count: count, doneCount: doneCount, marks)
        } else {
            recordDone(count, of: leg)
            if let sentAt = leg.sentAt {
                leg.shortcut.pace.recordRoundTrip(
                    LatencyMetrics.stamp(services.now) &- sentAt, isOverlapping: leg.isOverlapping)
            }
            router.directLegDone(leg.tracker)
        }
        if let publisher, !hasLegs(of: leg.publisher) { router.resumeLine(of: publisher) }
    }

    private func recordDone(_ count: Int, of leg: borrowing DirectLeg) {
        services.metrics[.deliveriesDirect] &+= UInt64(count)
        for _ in 0..<count { services.recordDelivered(leg.shortcut.tenant, 1) }
        leg.shortcut.rate.add(count)
    }

    /// Replaces the leg with inserts into its queue. `marks` begins behind the messages that are
    /// done, and ends with the last one that was sent.
    private func store(_ leg: DirectLeg, count: Int, doneCount: Int, _ marks: [DirectMark]) {
        if router.endDirect(leg.tracker) {
            legs.change(leg.publisher) { $0.openCount -= UInt16(count) }
        }
        let tenant = leg.shortcut.tenant
        guard case .batch = router.origin(of: leg.tracker) else {
            var message = Message(record: leg.record.bytes, tenant: tenant, block: leg.record)
            return router.storeHandedBack(
                &message, for: leg.place, mark: marks.first, of: leg.tracker)
        }
        var trackers = router.splitBatch(leg.tracker)[...]
        var marks = marks[...]
        EncodedPublishBatch(leg.record.bytes).forEach(tenant) { message in
            let isDone = trackers.startIndex < doneCount
            let tracker = trackers.removeFirst()
            if isDone { return router.directLegDone(tracker) }
            router.storeHandedBack(&message, for: leg.place, mark: marks.popFirst(), of: tracker)
        }
    }

    func findLeftovers(_ findings: inout Findings) {
        findings.expectNone(legs.count, "direct messages")
    }
}

extension Shortcut.Way {
    fileprivate var lostMark: DirectMark {
        DirectMark(
            lostOn: DirectMark.connection(
                connection.address, token: connection.token, connection.ownerEpoch))
    }
}
