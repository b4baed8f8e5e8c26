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
        if let cause = response.cause {
            services.metrics[cause.metric] &+= 1
            if leg.way.isCurrent { shortcuts.close(leg.shortcut) }
            store(leg, cause == .nodeLost ? leg.way.lostMark : response.mark)
        } else {
            recordDone(leg)
        }
        if let publisher, !hasLegs(of: leg.publisher) { router.resumeLine(of: publisher) }
    }

    private func recordDone(_ leg: borrowing DirectLeg) {
        services.metrics[.deliveriesDirect] &+= 1
        services.recordDelivered(leg.shortcut.tenant, 1)
        leg.shortcut.rate.add()
        if let sentAt = leg.sentAt {
            leg.shortcut.pace.recordRoundTrip(LatencyMetrics.stamp(services.now) &- sentAt)
        }
        router.directLegDone(leg.tracker)
    }

    /// Replaces the leg with an insert into its queue.
    private func store(_ leg: borrowing DirectLeg, _ mark: DirectMark?) {
        if router.endDirect(leg.tracker) { legs.change(leg.publisher) { $0.openCount -= 1 } }
        var message = Message(
            record: leg.record.bytes, tenant: leg.shortcut.tenant, block: leg.record)
        router.storeHandedBack(&message, for: leg.place, mark: mark, of: leg.tracker)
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
