import Base
import Cluster
import KV

/// Handles the frames that have a large record, and those behind them. See `AttachedFrames`.
extension Worker {
    /// Handles a frame of a sender that is fenced, or that has attached a record.
    @inline(never)
    func handleInOrder(
        _ kind: MessageKind, _ body: RawSpan, from sender: AttachedFrames.Sender, isFenced: Bool
    ) {
        let attachments = services.attachments
        guard kind != .attachment else {
            guard let attachment = try? Attachment(body) else {
                return services.metrics[.damagedFrames] &+= 1
            }
            return attachments.announce(attachment, from: sender)
        }
        let incoming = attachments.takeAnnounced(from: sender)
        let fate = FencedMail(kind, body)
        if isFenced && fate != .handled || kind == .delivery && fate == .lost && attachments.isFull
        {
            if fate == .lost { services.metrics[.deliveriesLost] &+= 1 }
            if let incoming { attachments.cancel(incoming) }
        } else if kind == .queryResponse, let incoming {
            handleResponse(body, incoming, from: sender.address)
        } else if !kind.followsMessages || !attachments.hold(kind, body, incoming, sender) {
            handle(kind, body, incoming?.record, from: sender.address)
        }
    }

    /// The response ends its query at once, so that the query is not repeated during the transfer.
    private func handleResponse(
        _ body: RawSpan, _ incoming: IncomingRecord, from sender: WorkerAddress
    ) {
        drainCompletions()
        services.attachments.responseRecord = incoming
        handle(.queryResponse, body, from: sender)
        drainCompletions()
        if let unused = services.attachments.responseRecord.take() {
            services.attachments.cancel(unused)
        }
    }

    private func handle(
        _ kind: MessageKind, _ body: RawSpan, _ record: LargeRecord?, from sender: WorkerAddress
    ) {
        guard let record else { return handle(kind, body, from: sender) }
        defer { withExtendedLifetime(record) {} }
        let isValid =
            sender.node == address.node || Message.isRecord(RawSpan(_unsafeBytes: record.bytes))
        if kind == .delivery, record.count == record.block.count {
            router.receiveDelivery(body, attached: record.block, from: sender)
        } else if kind == .inboxPush, isValid {
            deliverer.receivePush(body, attached: record, from: sender)
        } else if kind == .inboxPushShared, isValid {
            deliverer.receiveSharedPush(body, attached: record, from: sender)
        } else if kind == .groupPush, isValid {
            groupHandler.receiveGroupPush(body, attached: record)
        } else if kind == .outboxReady, sender.node == address.node {
            router.receiveOutboxReady(body, attached: record)
        } else {
            services.metrics[.damagedFrames] &+= 1
        }
    }

    /// Starts the transfers that fit, and handles the frames that no longer wait.
    @inline(never)
    func advanceAttachments() {
        let attachments = services.attachments
        attachments.advance(now: now, hasEnded: hasEnded)
        while let (frame, sender, isLost) = attachments.next() {
            frame.body.withRawSpan { body in
                guard isLost, frame.kind.hasMessages else {
                    return handle(frame.kind, body, frame.incoming?.record, from: sender)
                }
                if FencedMail(frame.kind, body) != .ignored {
                    services.metrics[.deliveriesLost] &+= 1
                }
            }
        }
        services.reviewLargeRecords(by: max(attachments.nextDeadline, now))
    }

    private func hasEnded(_ node: NodeID, _ epoch: LivenessEpoch) -> Bool {
        guard node != address.node else { return false }
        return host.nodeRegistry[node].map { epoch <= $0.ended } == true
            || epoch < services.cluster.epoch(of: node) ?? epoch
    }

    func receiveLargePart(_ body: RawSpan, from sender: WorkerAddress) {
        guard LargeName.kind(of: body) == .message else {
            return host.receive(.largePart, body, from: sender, now: now)
        }
        guard let hasEnded = try? services.attachments.receivePart(body, from: sender, now: now)
        else { return services.metrics[.damagedFrames] &+= 1 }
        if hasEnded { advanceAttachments() }
    }

    func receiveLargeWanted(_ body: RawSpan, from sender: WorkerAddress) {
        guard LargeName.kind(of: body) == .message, let wanted = try? LargeWanted(body) else {
            return client.receiveWanted(body, from: sender, sendBuffer, now: now)
        }
        services.serve(wanted, to: sender)
    }

    /// A range may push to a node's process for a moment after this worker has learned of its end.
    /// A node that is frozen asks for nothing, so its offers become late only here.
    @inline(__always)
    func reviewOffers() {
        guard sendBuffer.offers.count > 0 else { return }
        sendBuffer.offers.removeAll { services.cluster.isLost($0) }
        services.reviewOffers()
    }

    func reviewLargeRecords() {
        // An earlier timer has taken the place of this one.
        guard services.largeReviewAt <= now else { return }
        services.largeReviewAt = .distantFuture
        connectionHandler.reviewLargePackets()
        router.reviewCommitting()
        advanceAttachments()
    }
}

extension MessageKind {
    fileprivate var hasMessages: Bool {
        [.delivery, .inboxPush, .inboxPushShared, .groupPush, .direct].contains(self)
    }

    /// Whether this kind must not overtake an earlier message of its sender.
    fileprivate var followsMessages: Bool {
        hasMessages || self == .outboxReady
            || [.invitation, .retainedOrder, .willSearch, .ownerEvict, .ownerResyncRequest]
                .contains(self)
    }
}
