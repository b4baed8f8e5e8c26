import Base
import Cluster
import Inbox
import KV
import NodeAPI

/// Dispatches mail from other loops and nodes by its kind.
extension Worker {
    /// Handles one block of frames from another worker, or from this worker's previous turn.
    /// `epoch` is that of the sending process, if it is another node's.
    package func mail(
        _ bytes: UnsafeRawBufferPointer, from sender: WorkerAddress, in epoch: LivenessEpoch? = nil
    ) {
        var isFenced = false
        if let epoch, let ended = host.nodeRegistry[sender.node]?.ended {
            isFenced = epoch <= ended
        }
        var isRare = isFenced || services.attachments.concerns(.init(address: sender, epoch: epoch))
        let isWhole = SendBuffer.forEachFrame(in: bytes) { kind, body in
            // A fence has released that epoch's client IDs, and nothing would release them again.
            if kind == .ownerAnnounce, let epoch, host.hasFenced(sender.node, epoch) { return }
            guard isRare || kind == .attachment else { return handle(kind, body, from: sender) }
            isRare = true
            handleInOrder(
                kind, body, from: .init(address: sender, epoch: epoch), isFenced: isFenced)
        }
        if isRare { advanceAttachments() }
        if !isWhole { services.metrics[.damagedFrames] &+= 1 }
        if router.isLeaseReviewDue { router.reviewRouteLeases() }
        drainCompletions()
    }

    /// Takes an admin request from a thread outside the loops. Empty bytes only wake the worker.
    package func receiveOutside(_ bytes: UnsafeRawBufferPointer) { admin.receiveLocal(bytes) }

    func handle(_ kind: MessageKind, _ body: RawSpan, from sender: WorkerAddress) {
        switch kind {
        case .proposal, .largeProposal, .query, .inboxCredit, .ownerReleased, .inboxUnlogged,
            .ownerAnnounce, .groupCredit, .leaseRequest, .entryCommitted,
            .entryRefused, .leadership, .readPermit, .leaseGrant, .ownerResyncDone,
            .checkpointRequest, .cacheLeaseRequest, .batchOffer,
            .snapshotReady, .replicaRemoved, .replicaForgotten, .nodeSilent:
            host.receive(kind, body, from: sender, now: now)
        case .proposalResponse, .queryResponse:
            client.receive(kind, body, from: sender, now: now, completions: completions)
            if client.rangeWithLostWrites != nil { restartAfterLostWrites() }
        case .largePart: receiveLargePart(body, from: sender)
        case .largeWanted: receiveLargeWanted(body, from: sender)
        case .rangeMap: receiveRangeMap(body, from: sender)
        case .loadUpdate, .loadRelay: host.receiveLoad(kind, body, from: sender, now: now)
        case .balancerDecision: reportBalancerDecisions(body)
        case .rangeReport: receiveRangeReport(body, from: sender)
        case .remoteRanges: receiveRemoteRanges(body, from: sender)
        case .routePatch: router.catchUpWithRoutes()
        case .routeLease:
            host.receive(kind, body, from: sender, now: now)
            receiveRouteLease(body)
        case .cacheLeaseGrant: router.receiveCacheLeaseGrant(body, from: sender)
        case .cacheInvalidation: router.receiveCacheInvalidation(body, from: sender)
        case .nodeRegistry: receiveNodeRegistry(body, from: sender)
        case .clusterView: receiveClusterView(body, from: sender)
        case .nodeMoved: receiveMove(body)
        case .ticketSecrets: services.port.ticketSecretsReceived(body)
        case .homeMove: receiveHomeMove(body, from: sender)
        case .verification: receiveVerification(body, from: sender)
        case .recovery: receiveRecovery(body, from: sender)
        case .ownerResyncRequest: announceOwners(body)
        case .bootstrap:
            sendBuffer.send(.bootstrap, to: sender) {
                BootstrapStatus.encode(.bootstrapped, into: &$0)
            }
        case .streamResponse: client.receiveStreamResponse(body, sendBuffer, now: now)
        case .inboxPush: deliverer.receivePush(body, from: sender)
        case .inboxPushShared: deliverer.receiveSharedPush(body, from: sender)
        case .outboxReady: router.receiveOutboxReady(body)
        case .intentReady: subscriptionHandler.receiveIntentReady(body)
        case .ownerEvict: connectionHandler.receiveEvict(body, from: sender)
        case .inboxDropped: receiveDropped(body)
        case .groupPush: groupHandler.receiveGroupPush(body)
        case .inboxCommand: receiveLeaderCommand(body)
        case .memberRoom: router.receiveMemberRoom(body, from: sender)
        case .outboxOutcome: receiveOutboxOutcome(body)
        case .isolation: router.receiveIsolation(body, from: sender)
        case .delivery: router.receiveDelivery(body, from: sender)
        case .deliveryDone: router.receiveDeliveryDone(body, from: sender)
        case .deliveryReturned: router.receiveDeliveryReturned(body, from: sender)
        case .deliveryDeferred: router.receiveDeliveryDeferred(body, from: sender)
        case .deliveryFinished: router.receiveDeliveryFinished(body, from: sender)
        case .retainedOrder: router.receiveRetainedOrder(body)
        case .willSearch: router.receiveWillSearch(body, from: sender)
        case .direct: deliverer.direct.receive(body, from: sender)
        case .directResponse: router.direct.receiveResponse(body)
        case .invitation: router.direct.receiveInvitation(body, from: sender)
        case .adminRequest: admin.receiveRequest(body, from: sender)
        case .rebalance: rebalancer.receiveRebalance(body, from: sender)
        case .flapping: connectionHandler.flapping.receiveFlapReport(body)
        case .gathering: services.receiveGatheringNotice(body, from: sender)
        case .adminResponse: admin.receiveResponse(body)
        case .linked, .entryProposal, .markedProposal, .entriesCovered, .replicaOpened, .raft,
            .nodeAlive, .nodeHealth, .routePatchApplied, .attachment,
            .readRequest, .snapshotPart, .snapshotStatus, .replicaQuery, .replicaGone,
            .reconfigureRequest, .snapshotUnused, .replicaStopped, .gossipAddress, .relayed:
            break
        }
    }

    private func receiveRangeMap(_ body: RawSpan, from sender: WorkerAddress) {
        host.receive(.rangeMap, body, from: sender, now: now)
        client.receive(.rangeMap, body, from: sender, now: now, completions: completions)
        hasRangeUpdates = true
        router.requestLeaseReview()
    }

    private func receiveClusterView(_ body: RawSpan, from sender: WorkerAddress) {
        host.receive(.clusterView, body, from: sender, now: now)
        if host.hasUnreachablePeers || services.cluster.hasEpochsSetAside { applyNodeEpochs() }
        services.updateDrainState()
    }

    func respondToAdmin(_ ticket: UInt64, _ response: AdminResponse) {
        admin.respond(ticket, response)
    }

    func receiveOutboxOutcome(_ body: RawSpan) {
        guard let (token, outcome) = body.withUnsafeBytes({ OutboxOutcome.decode(message: $0) })
        else {
            services.metrics[.damagedFrames] &+= 1
            return
        }
        // The response to the outbox put may have arrived in the same mail, so process it first.
        drainCompletions()
        services.withSession(SessionRef(token: token)) { session in
            if outcome == .willsPublished { return router.handleEarlierWill(outcome, session) }
            guard let stored = session.pointee.stored,
                let serial = stored.outcomes.remove(sequence: outcome.sequence)
            else { return }
            router.complete(serial, outcome, session)
            if stored.outcomes.isOldestSequenceUnknown, session.pointee.phase == .live {
                router.queryOutcome(session)
            }
        }
    }

    func receiveLeaderCommand(_ body: RawSpan) {
        guard let message = body.withUnsafeBytes({ LeaderCommandMessage.decode($0) }) else {
            services.metrics[.damagedFrames] &+= 1
            return
        }
        if let request = ForgetSourcesCommand(requestIn: message) {
            return router.survey.add(request)
        }
        if let step = HandOverCommand(requestIn: message) {
            return groupHandler.returnToGroups(step)
        }
        services.propose(message)
    }

    /// Handles a lease update for one range.
    func receiveRouteLease(_ body: RawSpan) {
        guard let update = try? LeaseUpdate(body) else { return }
        if update.range == .system, update.until != .zero {
            services.clock.synchronize(with: update)
            services.cluster.quorum.recordLease()
            host.serviceGaps.recordLease(at: now)
            if host.isClustered, !host.isOver { groupHandler.recordLease(update) }
            // This lease is renewed as often as the cache leases must be, so they need no timer.
            router.renewCacheLeases()
            // A response to a request may have changed the range map.
            router.requestLeaseReview()
            reviewOffers()
        }
        if update.range.store == .dist { router.recordLease(update) }
    }
}
