import Base
import Dist
import MQTT
import Policy

/// Fast path for consecutive PUBLISH packets in one read that differ only in packet id and payload,
/// when no subscriber needs per-message handling. The packets are copied as a batch. At QoS 1 and 2
/// they are also acknowledged as a batch. Their topics may differ too if they have the same
/// receivers; see `PublishRouter+BatchTopics`.
///
/// ```
///   read:     PUBLISH a | PUBLISH a | PUBLISH a | PUBLISH b ...
///             authorized, `------ batch ------'
///             routed      one copy for each receiver, with consecutive packet ids
/// ```
/// If any receiver needs different handling, the packets are processed one by one for all
/// receivers. Metrics count each message of a batch.
extension PublishRouter {
    /// Delivers the batch that begins at `start`. Returns the offset after it, or nil if the packet
    /// does not begin a batch.
    @inline(__always)
    func passBatch(_ start: PublishBatchStart, _ bytes: RawSpan, _ session: SessionHandle) -> Int? {
        guard run.isCopied, run.isOpen, start.header.type == .publish, run.plan?.isEmpty == false
        else { return nil }
        return routeBatch(start, bytes, session)
    }

    @inline(never)
    private func routeBatch(
        _ start: PublishBatchStart, _ bytes: RawSpan, _ session: SessionHandle
    ) -> Int? {
        guard let plan = run.plan, run.changes == routing.changes, allowsBatching,
            !lines.contains(session.pointee.publisherHash),
            !services.tenants.isAnyObserved || !services.tenants.isObserved(session.pointee.tenant),
            session.pointee.phase == .live, !session.pointee.flags.contains(.metersInput)
        else { return nil }
        guard run.mixesTopics || repeatsTopic(start.header, bytes, session) else { return nil }
        if plan.isPlain, plan.addresses.isEmpty || areKeepingUp(plan.addresses) {
            return copyBatch(start, bytes, plan, session)
        }
        if plan.stored.count == 1 { return storeBatch(start, bytes, plan, session) }
        guard plan.isSingleLocalGroup, !fanOuts.stored.hasGroupFanOuts,
            !direct.hasLegs(of: session.ref)
        else { return nil }
        let turn = plan.groups[0].turn
        if let end = shareBatch(start, bytes, plan, session) { return end }
        // Restore the group's rotation: packets that are processed one by one advance it
        // themselves.
        plan.groups[0].turn = turn
        return nil
    }

    private func repeatsTopic(
        _ header: FixedHeader, _ bytes: RawSpan, _ session: SessionHandle
    ) -> Bool {
        PublishPacket.decode(header, bytes, session.pointee.windows.version, like: run.first) != nil
    }

    private func copyBatch(
        _ start: PublishBatchStart, _ bytes: RawSpan, _ plan: RoutePlan, _ session: SessionHandle
    ) -> Int? {
        let receivers =
            plan.ownTokens.first.map { services.filters.subscribers(FilterToken($0)) }
            ?? UnsafeBufferPointer(start: nil, count: 0)
        guard receivers.count <= sliceAbove else { return nil }
        let serial = session.pointee.windows.inbound.nextSerial
        let batch = batch(
            from: start, bytes, countMax: .max, to: receivers, waits: !plan.addresses.isEmpty,
            session)
        guard let batch else { return nil }
        let tenant = session.pointee.tenant
        bytes.withUnsafeBytes {
            let packets = UnsafeRawBufferPointer(rebasing: $0[start.offset..<batch.end])
            if !receivers.isEmpty {
                services.events.count(.delivered, tenant, by: batch.count)
                copy(packets, batch.count, run.first.qos, tenant, to: receivers)
            }
            if plan.addresses.isEmpty {
                acknowledge(packets, batch.count, session)
            } else {
                send(packets, batch, bytes, to: plan, serial, session)
            }
        }
        return batch.end
    }

    /// Whether nothing is in progress that requires every message to be inspected.
    private var allowsBatching: Bool {
        !services.overload.isShedding && !accessChecker.isReauthorizing
    }

    /// Collects up to `countMax` packets that match `run.first` and that these receivers can take
    /// as a batch. Returns nil if there are none. QoS 1 and 2 packets have been entered into the
    /// publisher's inbound window on return. `waits` means that their outcome is reported to the
    /// window later.
    func batch(
        from start: PublishBatchStart, _ bytes: RawSpan, countMax: Int,
        to receivers: UnsafeBufferPointer<Subscriber>, waits: Bool, _ session: SessionHandle
    ) -> PublishBatch? {
        let qos = run.first.qos
        let terms = copyTerms(receivers, session.pointee.windows.version, qos)
        guard let terms else {
            run.isCopied = false
            return nil
        }
        // Limit the batch to the connection's remaining share of the turn. One packet may exceed
        // it.
        let left = Int(clamping: start.yieldsAt &- services.metrics.deliveriesCaused)
        var most = min(countMax, terms.count, left / max(receivers.count, 1) + 1)
        if qos != .atMostOnce { most = min(most, publishRoom(qos, waits: waits, session)) }
        let batch = batch(
            from: start, bytes, countMax: most,
            sizeMax: min(terms.packetSize, WorkerLimits.sharedPayloadMin - 1), waits: waits,
            session)
        guard batch.count > 0 else { return nil }
        services.metrics[.packetsIn] &+= UInt64(batch.count)
        services.metrics[.publishesIn] &+= UInt64(batch.count)
        services.events.count(.disted, session.pointee.tenant, by: batch.count)
        if services.tenants.topics.isActive {
            services.countTopics(
                of: .init(rebasing: bytes.borrowedBytes[start.offset..<batch.end]),
                session.pointee.windows.version, session.pointee.tenant, received: 1)
        }
        return batch
    }

    private func batch(
        from start: PublishBatchStart, _ bytes: RawSpan, countMax: Int, sizeMax: Int, waits: Bool,
        _ session: SessionHandle
    ) -> PublishBatch {
        let version = session.pointee.windows.version
        let qos = run.first.qos
        let endMax = start.offset &+ WorkerLimits.publishBatchBytesMax
        var batch = PublishBatch(end: start.offset)
        var header = start.header
        let readAt = LatencyMetrics.stamp(services.now)
        @inline(__always)
        func hasRoom() -> Bool {
            batch.count < countMax && header.totalSize <= sizeMax
                && batch.end &+ header.totalSize <= endMax
        }
        guard hasRoom() else { return batch }
        // A packet with the topic that was accepted last. It is constant in the inner loop, so that
        // what follows from it is computed once for each topic.
        var model = run.first
        while true {
            while let packet = PublishPacket.decode(header, bytes, version, like: model) {
                if qos != .atMostOnce {
                    let isPassed = session.pointee.windows.passInbound(
                        packetID: packet.packetID, qos: qos, isDone: !waits, readAt: readAt)
                    guard isPassed else { return batch }
                    packetIDOffsets[batch.count] = packet.topic.end &- start.offset
                }
                batch.count &+= 1
                batch.end &+= header.totalSize
                batch.packetSize = max(batch.packetSize, header.totalSize)
                guard batch.end < bytes.byteCount,
                    case .frame(let next) = FixedHeader.decode(
                        bytes, offset: batch.end, maximumPacketSize: start.packetSizeMax),
                    next.type == .publish
                else { return batch }
                header = next
                guard hasRoom() else { return batch }
            }
            // Try once more with the packet's own topic, unless that has just been tried.
            guard model.topic.offset != header.body.offset &+ 2,
                let topic = batchTopic(of: header, bytes, session)
            else { return batch }
            model.topic = topic
        }
    }

    private func publishRoom(_ qos: QoS, waits: Bool, _ session: SessionHandle) -> Int {
        min(
            session.pointee.windows.publishRoom(
                qos, limit: session.pointee.receiveLimit, waits: waits),
            PacketIDOffsets.countMax)
    }

    /// Returns the limits within which every receiver can be sent the packets unchanged except for
    /// packet ids. Returns nil if any receiver needs its own encoding.
    private func copyTerms(
        _ receivers: UnsafeBufferPointer<Subscriber>, _ version: ProtocolVersion, _ qos: QoS
    ) -> BatchCopyLimits? {
        var terms = BatchCopyLimits()
        for receiver in receivers {
            let session = services.sessions[receiver.session]
            let options = SubscriptionOptions(rawValue: receiver.options)
            guard session.pointee.acceptsPlainCopies, receiver.subscriptionID == 0,
                !options.noLocal,
                (session.pointee.windows.version == .v5) == (version == .v5)
            else { return nil }
            terms.packetSize = min(terms.packetSize, Int(session.pointee.packetSizeMax))
            guard qos != .atMostOnce else { continue }
            let room = session.pointee.windows.sendRoom
            guard options.maximumQoS >= qos, room > 0 else { return nil }
            terms.count = min(terms.count, room)
        }
        return terms
    }

    /// Copies the packets to each receiver and fills in that receiver's packet ids.
    func copy(
        _ packets: UnsafeRawBufferPointer, _ count: Int, _ qos: QoS, _ tenant: TenantSlot,
        to receivers: UnsafeBufferPointer<Subscriber>
    ) {
        guard let bytes = packets.baseAddress else { return }
        for receiver in receivers {
            let session = services.sessions[receiver.session]
            let destination = services.output.reserve(packets.count, session)
            destination.copyMemory(from: bytes, byteCount: packets.count)
            if qos != .atMostOnce {
                var packetID = session.pointee.windows.openOutbound(qos, count: count)
                for number in 0..<count {
                    destination.storeBytes(
                        of: packetID.bigEndian, toByteOffset: packetIDOffsets[number],
                        as: UInt16.self)
                    packetID = OutboundWindow.packetID(behind: packetID)
                }
                session.pointee.windows.pacer.recordSent(bytes: packets.count, now: services.now)
            }
            services.output.wrote(packets.count, messages: count, session)
            deliverer.checkOutput(session)
        }
        services.metrics[.publishesOut] &+= UInt64(count &* receivers.count)
        services.metrics[.publishBytesOut] &+= UInt64(packets.count &* receivers.count)
        services.events.count(qos.pushed, tenant, by: count &* receivers.count)
        if services.tenants.topics.isActive, let first = receivers.first {
            let version = services.sessions[first.session].pointee.windows.version
            services.countTopics(of: packets, version, tenant, sent: receivers.count)
        }
    }

    /// Sends a PUBACK or PUBREC for each packet, after its receivers have it.
    func acknowledge(_ packets: UnsafeRawBufferPointer, _ count: Int, _ session: SessionHandle) {
        let qos = run.first.qos
        // If earlier publishes are pending, these were entered into the window behind them and are
        // acknowledged in order later.
        guard qos != .atMostOnce, session.pointee.windows.inbound.isEmpty else { return }
        services.sendAcknowledgements(qos == .atLeastOnce ? .puback : .pubrec, count, session) {
            packets.loadUnaligned(fromByteOffset: packetIDOffsets[$0], as: UInt16.self)
        }
        services.metrics.latency.countImmediateAcknowledgements(count)
        services.events.count(
            qos == .atLeastOnce ? .pubAcked : .pubReced, session.pointee.tenant, by: count)
    }

    // MARK: Other workers

    private func areKeepingUp(_ addresses: UnsafeBufferPointer<PlanDestination>) -> Bool {
        // Messages above QoS 0 are never dropped, so sending them one by one would only add to the
        // backlog.
        let mayDrop = run.first.qos == .atMostOnce
        return addresses.allSatisfy {
            !services.cluster.isLost($0.address.node) && $0.tokenCount <= UInt16.max
                && !(mayDrop && services.isCrowded($0.address))
        }
    }

    /// ```
    ///  delivery:  as for one message, with flag `batch` and an EncodedPublishBatch as the record
    /// ```
    /// It is acknowledged as so many messages.
    private func send(
        _ packets: UnsafeRawBufferPointer, _ batch: PublishBatch, _ bytes: RawSpan,
        to plan: RoutePlan, _ serial: UInt32, _ session: SessionHandle
    ) {
        let version = session.pointee.windows.version
        var progress = FanOutProgress(
            origin: .batch(session.ref, serial: serial, count: UInt32(batch.count)),
            waits: run.first.qos != .atMostOnce)
        progress.source = PublishSource(
            plan: plan, publisher: session.pointee.publisherHash, tenant: session.pointee.tenant)
        withCommonMessage(bytes, session) { message in
            for other in plan.addresses {
                let tokens = UnsafeBufferPointer(rebasing: plan.otherTokens[other.tokenRange])
                sendDelivery(
                    tokens, to: other.address, flags: .batch, count: batch.count, &progress
                ) {
                    $0.append(count: EncodedPublishBatch.size(message, packets)) {
                        EncodedPublishBatch.write(packets, batch, message, version, to: $0)
                    }
                }
            }
        }
    }

    /// Calls `body` with the fields that all packets of the batch share, as a message with the
    /// topic of `run.first` and without payload.
    func withCommonMessage(
        _ bytes: RawSpan, _ session: SessionHandle, _ body: (inout Message) -> Void
    ) {
        let topic = prefixedTopic(run.first, bytes)
        withMessage(run.first, nil, topic, bytes, session) { message in
            message.payload = UnsafeRawBufferPointer(start: nil, count: 0)
            body(&message)
        }
    }

    /// Copies the packets into an `EncodedPublishBatch`, for a receiver that may hand them back.
    func block(
        of packets: UnsafeRawBufferPointer, _ batch: PublishBatch, _ bytes: RawSpan,
        _ session: SessionHandle
    ) -> SharedBlock {
        let version = session.pointee.windows.version
        var block: SharedBlock?
        withCommonMessage(bytes, session) { message in
            let whole = SharedBlock.allocate(count: EncodedPublishBatch.size(message, packets))
            EncodedPublishBatch.write(
                packets, batch, message, version,
                to: whole.mutableBytes.baseAddress.unsafelyUnwrapped)
            block = whole
        }
        return block.unsafelyUnwrapped
    }

    /// Handles a batch from another worker: copies it as a whole if possible, otherwise delivers
    /// its messages one by one.
    func receiveBatch(
        _ batch: EncodedPublishBatch, _ tokens: UnsafeBufferPointer<UInt64>, isAwaited: Bool,
        from sender: WorkerAddress
    ) {
        guard let tenant = tenant(ofTokens: tokens) else {
            if isAwaited { awaited.countReceived(from: sender, batch.count) }
            return
        }
        if tokens.count == 1, copyBatch(batch, tenant, FilterToken(tokens[0])) {
            if isAwaited { awaited.countReceived(from: sender, batch.count) }
            return
        }
        batch.forEach(tenant) { message in
            let verdict = deliverLocal(&message, tokens)
            if isAwaited { acknowledgeDelivery(verdict, to: sender) }
        }
    }

    private func copyBatch(
        _ batch: EncodedPublishBatch, _ tenant: TenantSlot, _ token: FilterToken
    ) -> Bool {
        let receivers = services.filters.subscribers(token)
        guard !accessChecker.isReauthorizing, !services.tenants.isAnyDebugged,
            receivers.count <= sliceAbove,
            let terms = copyTerms(receivers, batch.version, batch.qos),
            terms.count >= batch.count, terms.packetSize >= batch.packetSize
        else { return false }
        if batch.qos != .atMostOnce {
            var start = 0
            var count = 0
            while let packet = batch.packet(at: start) {
                packetIDOffsets[count] = packet.packetID
                count &+= 1
                start = packet.end
            }
        }
        services.events.count(.delivered, tenant, by: batch.count)
        copy(batch.packets, batch.count, batch.qos, tenant, to: receivers)
        services.metrics.latency.recordDeliveries(
            batch.count &* receivers.count, publishedAt: batch.publishedAt,
            now: services.messageTime)
        return true
    }
}
