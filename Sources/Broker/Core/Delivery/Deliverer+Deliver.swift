import Base
import MQTT
import Policy

/// The options with which one receiver gets a message.
struct Delivery {
    var qos: QoS
    var retain: Bool
    var subscriptionIDs: SubscriptionIDs
    var dup = false
    /// Whether this is a retained message for a new subscription. No publisher waits for such a
    /// message.
    var isReplay = false
    /// Supplied by the caller for an entry of a persistent session, whose packet id is derived from
    /// its sequence.
    var packetID: UInt16 = 0
}

/// Encodes messages as PUBLISH packets and writes them to clients.
extension Deliverer {
    /// Delivers a live message to a transient session of this worker. The message is sent, queued,
    /// or dropped by policy.
    func deliver(_ message: inout Message, _ options: Delivery, to session: SessionHandle) {
        guard session.pointee.phase == .live else {
            if session.pointee.phase != .subscribing {
                services.drop(.sessionClosed, message, session)
            } else if permitsDelivery(message, options.qos, session) {
                enqueue(&message, options, session)
            }
            return
        }
        guard permitsDelivery(message, options.qos, session) else { return }
        if message.retainVersion != 0, wasReplayed(message, options.qos, session) { return }
        if session.pointee.flags.contains(.metersFanOut), services.exceedsFanOut(message, session) {
            return
        }
        if options.qos == .atMostOnce, !session.pointee.mustQueueQoS0 {
            deliverQoS0(&message, options, session)
            return
        }
        let canSendNow =
            options.qos != .atMostOnce && session.pointee.windows.queue.isEmpty
            && session.pointee.windows.hasSendQuota && !services.isOutputBlocked(session)
        if canSendNow {
            var options = options
            options.packetID = session.pointee.windows.openOutbound(options.qos)
            if !write(&message, options, to: session) {
                session.pointee.windows.cancelNewestOutbound()
            }
        } else {
            enqueue(&message, options, session)
        }
    }

    @inline(__always)
    private func deliverQoS0(
        _ message: inout Message, _ options: Delivery, _ session: SessionHandle
    ) {
        if !isTooSlow(message, .atMostOnce, session) {
            _ = write(&message, options, to: session)
        }
    }

    /// Writes a PUBLISH. Returns false if the message was dropped because it has expired or exceeds
    /// the client's maximum packet size.
    func write(_ message: inout Message, _ options: Delivery, to session: SessionHandle) -> Bool {
        let expiry = message.remainingSeconds(services.messageTime)
        // A QoS 2 message that has already been sent does not expire [MQTT-4.3.3-7].
        if expiry == 0, !options.dup || options.qos != .exactlyOnce {
            services.drop(.expired, message, session)
            return false
        }
        let version = session.pointee.windows.version
        let isPlain =
            options.subscriptionIDs.count == 0 && !options.dup
            && !session.pointee.flags.contains(.rewritesTopics)
        let variant = FrameCache.variant(version, options.qos, retain: options.retain)
        let isShared = isFanOut || message.original.variant == variant
        let isWritten =
            isShared && isPlain && message.payload.count < WorkerLimits.sharedPayloadMin
            ? writeCopy(&message, options, variant, expiry, session)
            : writeUnshared(&message, options, expiry, version, session)
        guard isWritten else { return false }
        services.recordPushed(message, options, session)
        services.recordDeliveryLatency(message, options, session)
        if options.qos != .atMostOnce {
            let bytes = message.topic.count &+ message.forwarded.count &+ message.payload.count
            session.pointee.windows.pacer.recordSent(bytes: bytes, now: services.now)
        }
        return true
    }

    /// Copies the shared frame of the receiver's variant to its output and fills in its packet id.
    @inline(__always)
    func writeCopy(
        _ message: inout Message, _ options: Delivery, _ variant: Int, _ expiry: UInt32?,
        _ session: SessionHandle
    ) -> Bool {
        let frame = locateFrame(variant, &message, options, expiry, session)
        guard frame.count <= Int(session.pointee.packetSizeMax) else {
            dropOversize(message, session)
            return false
        }
        let destination = services.output.reserve(frame.count, session)
        frame.copy(to: destination)
        if options.qos != .atMostOnce {
            destination.storeBytes(
                of: options.packetID.bigEndian, toByteOffset: frame.packetIDOffset,
                as: UInt16.self)
        }
        services.output.wrote(frame.count, messages: 1, session)
        recordOutput(session, frame.count)
        return true
    }

    /// Returns the bytes of a variant: the packet as it was received, or a frame that is encoded
    /// once for all receivers.
    @inline(__always)
    func locateFrame(
        _ variant: Int, _ message: inout Message, _ options: Delivery, _ expiry: UInt32?,
        _ session: SessionHandle
    ) -> BorrowedFrame {
        if message.original.variant == variant {
            return BorrowedFrame(
                bytes: message.original.bytes.baseAddress.unsafelyUnwrapped,
                count: message.original.bytes.count,
                packetIDOffset: message.original.packetIDOffset, variant: variant)
        }
        let frame =
            frames.frame(variant)
            ?? encodeVariant(variant, message, options, expiry, session.pointee.windows.version)
        return BorrowedFrame(
            bytes: frames.bytes.bytes.baseAddress.unsafelyUnwrapped + Int(frame.offset),
            count: Int(frame.count), packetIDOffset: Int(frame.packetIDOffset), variant: variant)
    }

    private func encodeVariant(
        _ variant: Int, _ message: borrowing Message, _ options: Delivery,
        _ expiry: UInt32?, _ version: ProtocolVersion
    ) -> FrameCache.Frame {
        let none = UnsafeBufferPointer<UInt32>(start: nil, count: 0)
        let encoding = publishEncoding(
            message, message.head, options, expiry, version, alias: .none, subscriptionIDs: none)
        let topic = message.topic
        let forwarded = message.forwarded
        let payload = message.payload
        return frames.add(
            variant, count: encoding.totalSize, packetIDOffset: encoding.packetIDOffset
        ) { destination in
            encoding.write(
                to: destination, topic: topic, forwarded: forwarded, subscriptionIDs: none,
                payload: payload)
        }
    }

    @inline(__always)
    private func publishEncoding(
        _ message: borrowing Message, _ head: MessageHead, _ options: Delivery, _ expiry: UInt32?,
        _ version: ProtocolVersion, alias: OutboundAliases.Choice,
        subscriptionIDs: UnsafeBufferPointer<UInt32>
    ) -> PublishEncoding {
        PublishEncoding(
            PublishFields(
                version: version, qos: options.qos, dup: options.dup, retain: options.retain,
                packetID: options.packetID, topicAlias: alias.number, messageExpiry: expiry),
            topicSize: alias.isKnown ? Self.emptyTopic.count : head.topic.count,
            forwardedSize: head.forwarded.count, payloadSize: message.payload.count,
            subscriptionIDs: subscriptionIDs)
    }

    @inline(__always)
    private func fits(_ encoding: PublishEncoding, _ session: SessionHandle) -> Bool {
        encoding.totalSize <= Int(session.pointee.packetSizeMax) && encoding.isEncodable
    }

    /// Whether the message would fit the client's Maximum Packet Size, with its own QoS.
    func fits(_ message: borrowing Message, _ subscriptionIDs: [UInt32], _ session: SessionHandle)
        -> Bool
    {
        let options = Delivery(
            qos: message.qos, retain: false, subscriptionIDs: SubscriptionIDs(one: 0))
        return subscriptionIDs.withUnsafeBufferPointer {
            fits(
                publishEncoding(
                    message, message.head, options, message.expirySeconds,
                    session.pointee.windows.version,
                    alias: .none, subscriptionIDs: $0), session)
        }
    }

    /// Encodes a frame for this receiver alone, directly into its output. A large payload is sent
    /// by reference.
    private func writeUnshared(
        _ message: inout Message, _ options: Delivery, _ expiry: UInt32?,
        _ version: ProtocolVersion, _ session: SessionHandle
    ) -> Bool {
        guard session.pointee.isMounted else {
            return writeUnshared(&message, message.head, options, expiry, version, session)
        }
        return withUnmounted(&message, session) {
            writeUnshared(&$0, $1, options, expiry, version, session)
        }
    }

    @inline(__always)
    private func writeUnshared(
        _ message: inout Message, _ head: MessageHead, _ options: Delivery, _ expiry: UInt32?,
        _ version: ProtocolVersion, _ session: SessionHandle
    ) -> Bool {
        let alias = outboundAlias(message, session)
        let topic = alias.isKnown ? Self.emptyTopic : head.topic
        let byReference = message.payload.count >= WorkerLimits.sharedPayloadMin
        return options.subscriptionIDs.withAll { identifiers in
            var encoding = publishEncoding(
                message, head, options, expiry, version, alias: alias, subscriptionIDs: identifiers)
            if alias.isNew, !fits(encoding, session) {
                // The alias property may be what exceeds the limit. Send without it; a later,
                // smaller message can establish the alias.
                session.pointee.cold?.outboundAliases?.removeNewest()
                encoding = publishEncoding(
                    message, head, options, expiry, version, alias: .none,
                    subscriptionIDs: identifiers)
            }
            guard fits(encoding, session) else {
                dropOversize(message, session)
                return false
            }
            let inPlace = byReference ? encoding.headerSize : encoding.totalSize
            let destination = services.output.reserve(inPlace, session)
            encoding.writeHeader(
                to: destination, topic: topic, forwarded: head.forwarded,
                subscriptionIDs: identifiers)
            if !byReference, let payload = message.payload.baseAddress {
                (destination + encoding.headerSize).copyMemory(
                    from: payload, byteCount: message.payload.count)
            }
            services.output.wrote(inPlace, messages: 1, session)
            if byReference { writeLargePayload(&message, session) }
            recordOutput(session, encoding.totalSize)
            return true
        }
    }

    /// Completes a packet whose header has been written. Whatever the socket does not take at once
    /// is sent from the message's record, which all receivers share.
    private func writeLargePayload(_ message: inout Message, _ session: SessionHandle) {
        let payload = message.payload
        session.pointee.hasLargeOutput = true
        if session.pointee.windows.isStored, let download = session.pointee.stored?.download,
            download.position == 0
        {
            return beginDownload(download, payload: payload, session)
        }
        let connection = session.pointee.connection
        services.output.settle(session, shared: payload, isShared: isFanOut || message.hasRecord)
        var unsent = payload.count
        if unsent >= WorkerLimits.directPayloadMin, !isFanOut, !message.hasRecord {
            unsent -= services.port.sendNow(connection, payload)
        }
        guard unsent > 0 else { return }
        let record = message.record()
        services.output.memory.charge(record, to: session.pointee.tenant)
        services.port.appendShared(connection, record, record.count - unsent..<record.count)
    }

    /// The two length bytes of an empty topic, used when an alias identifies the topic.
    static var emptyTopic: UnsafeRawBufferPointer {
        UnsafeRawBufferPointer(start: AliasConstants.emptyTopic, count: 2)
    }

    @inline(__always)
    private func recordOutput(_ session: SessionHandle, _ count: Int) {
        services.metrics[.publishesOut] &+= 1
        services.metrics[.publishBytesOut] &+= UInt64(count)
        if session.pointee.flags.contains(.metersOutput) { services.meterOutput(count, session) }
        checkOutput(session)
    }

    @inline(__always)
    func checkOutput(_ session: SessionHandle) {
        if !session.pointee.flags.contains(.outputFull),
            services.output.isAbove(WorkerLimits.outputHighWatermark, session)
        {
            services.recordStalled(session)
        }
    }

    private func outboundAlias(
        _ message: borrowing Message, _ session: SessionHandle
    ) -> OutboundAliases.Choice {
        guard session.pointee.flags.contains(.rewritesTopics), let cold = session.pointee.cold
        else {
            return .none
        }
        return cold.outboundAliases?.choose(message.topicName, services.hash) ?? .none
    }

    // MARK: Queue of a transient session

    /// Appends a message to a transient session's queue. If the queue is full, applies the tenant's
    /// slow consumer policy.
    private func enqueue(_ message: inout Message, _ options: Delivery, _ session: SessionHandle) {
        let settings = services.tenants[session.pointee.tenant]
        let record = message.record()
        let policy = settings.pointee.settings.slowConsumerPolicy
        let queue = services.tenants.queuePolicy(session.pointee.tenant)
        let isQoS0 = options.qos == .atMostOnce
        if isQoS0
            ? queue.isFullForQoS0(session, adding: record.count)
            : !queue.accepts(session, adding: record.count)
        {
            switch isQoS0 && policy.slowsPublishers ? .dropNewest : policy {
            case .dropNewest:
                services.recordOverflow(session, isOldest: false)
                services.drop(.overflow, message, session)
                return
            case .dropOldest:
                dropOldest(session, adding: record.count)
                guard !queue.isFull(session, adding: record.count) else {
                    services.recordOverflow(session, isOldest: false)
                    services.drop(.overflow, message, session)
                    return
                }
            case .disconnect, .backpressure, .hold, .isolate:
                services.recordOverflow(session, isOldest: false)
                services.drop(.overflow, message, session)
                services.cleanBackpressure.disconnectLater(
                    session.ref, because: DropReason.overflow.cause)
                return
            }
        }
        record.retain()
        services.output.memory.recordEnqueued(record, session.pointee.tenant)
        session.pointee.windows.enqueue(
            QueuedMessage(
                record: record, qos: options.qos, retain: options.retain,
                subscriptionIDs: options.subscriptionIDs.copied()))
        services.metrics[.queued] &+= 1
        if !session.pointee.flags.contains(.reportedNearlyFull), !options.isReplay,
            queue.hasBecomeNearlyFull(session, by: record.count)
        {
            services.reportNearlyFull(session)
        }
        if !isQoS0, !options.isReplay { delayPublisherIfNearlyFull(message, session) }
    }

    /// Drops the oldest queued messages until a new one of `size` bytes fits. Drops none if it can
    /// never fit.
    private func dropOldest(_ session: SessionHandle, adding size: Int) {
        let settings = services.tenants[session.pointee.tenant]
        guard size <= settings.pointee.settings.sessionQueueBytesMax else { return }
        let queue = services.tenants.queuePolicy(session.pointee.tenant)
        while queue.isFull(session, adding: size), !session.pointee.windows.queue.isEmpty {
            services.recordOverflow(session, isOldest: true)
            let oldest = session.pointee.windows.dequeue()
            if oldest.flight != 0 {
                services.groupAcknowledgements.discardWaiting(oldest.flight, session)
            }
            services.output.memory.recordDequeued(
                bytes: oldest.record.count, session.pointee.tenant)
            let message = Message(
                record: oldest.record.bytes, tenant: session.pointee.tenant, block: oldest.record)
            services.drop(.overflow, message, session)
            oldest.releaseAll()
        }
    }

    // MARK: Dropping

    func dropOversize(_ message: borrowing Message, _ session: SessionHandle) {
        // A replay has queued it for an earlier connection, which accepted larger packets.
        if session.pointee.windows.isStored, QueueRole(message.publisher).publishesReplays {
            services.callUp { $0.recordStreamLoss(of: message, session) }
        }
        countOversize(message, session)
    }

    func countOversize(_ message: borrowing Message, _ session: SessionHandle) {
        let size = message.payload.count
        services.report(.oversizePacketDropped, session) {
            .packet(.oversizePacketDropped(packetType: "PUBLISH", size: size))
        }
        services.drop(
            .oversize, message, session,
            because: EventCause(
                "the message is too large for the subscriber, whose Maximum Packet Size is "
                    + "\(session.pointee.packetSizeMax)"))
    }
}
