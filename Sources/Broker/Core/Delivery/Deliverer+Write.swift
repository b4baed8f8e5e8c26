import Base
import MQTT
import Policy

/// Encodes messages as PUBLISH packets and writes them to clients.
extension Deliverer {
    /// The most that a PUBLISH adds to its topic, forwarded properties and payload: the fixed
    /// header, the packet ID, the length of the properties, the expiry and an alias.
    private static var packetOverheadMax: Int { 5 + 2 + 4 + 5 + 3 }
    private static var subscriptionIDBytesMax: Int { 5 }

    /// Writes a PUBLISH. For QoS 1 and 2, the caller has opened `packetID` in the send window.
    func write(_ message: inout Message, _ permit: DeliveryPermit, packetID: UInt16) {
        let (session, expiry) = (permit.session, permit.expiry)
        var options = permit.delivery
        options.packetID = packetID
        if permit.isMetered { services.meterFanOut(message, session) }
        let version = session.pointee.windows.version
        let isPlain =
            options.subscriptionIDs.count == 0 && !options.dup
            && !session.pointee.flags.contains(.rewritesTopics)
        let variant = FrameCache.variant(version, options.qos, retain: options.retain)
        let isShared = isFanOut || message.original.variant == variant
        if isShared, isPlain, message.payload.count < WorkerLimits.sharedPayloadMin {
            writeCopy(&message, options, variant, expiry, session)
        } else {
            writeUnshared(&message, options, expiry, version, session)
        }
        services.recordPushed(message, options, session)
        services.recordDeliveryLatency(message, options, session)
        if options.qos != .atMostOnce {
            session.pointee.windows.pacer.recordSent(bytes: message.contentSize, now: services.now)
        }
    }

    // MARK: Size

    /// Whether the packet is within the client's Maximum Packet Size [MQTT-3.1.2-24]. Only a packet
    /// near that limit is measured exactly.
    @inline(__always)
    func fits(_ message: inout Message, _ options: Delivery, _ session: SessionHandle) -> Bool {
        let sizeMax =
            message.contentSize &+ Self.packetOverheadMax
            &+ Int(options.subscriptionIDs.count) &* Self.subscriptionIDBytesMax
        return sizeMax <= min(Int(session.pointee.packetSizeMax), VariableByteInteger.maximum)
            || fitsExactly(&message, options, session)
    }

    @inline(never)
    private func fitsExactly(
        _ message: inout Message, _ options: Delivery, _ session: SessionHandle
    )
        -> Bool
    {
        let known = session.pointee.cold?.outboundAliases?.known(message.topicName, services.hash)
        return withUnmounted(&message, session) { message, head in
            options.subscriptionIDs.withAll { identifiers in
                [.none, known ?? .none].contains { alias in
                    let encoding = publishEncoding(
                        message, head, options, message.expirySeconds,
                        session.pointee.windows.version, alias: alias, subscriptionIDs: identifiers)
                    return fits(encoding, session)
                }
            }
        }
    }

    @inline(__always)
    private func fits(_ encoding: PublishEncoding, _ session: SessionHandle) -> Bool {
        encoding.totalSize <= Int(session.pointee.packetSizeMax) && encoding.isEncodable
    }

    // MARK: Shared frames

    /// Copies the shared frame of the receiver's variant to its output and fills in its packet id.
    @inline(__always)
    private func writeCopy(
        _ message: inout Message, _ options: Delivery, _ variant: Int, _ expiry: UInt32?,
        _ session: SessionHandle
    ) {
        let frame = locateFrame(variant, &message, options, expiry, session)
        let destination = services.output.reserve(frame.count, session)
        frame.copy(to: destination)
        if options.qos != .atMostOnce {
            destination.storeBytes(
                of: options.packetID.bigEndian, toByteOffset: frame.packetIDOffset,
                as: UInt16.self)
        }
        services.output.wrote(frame.count, messages: 1, session)
        recordOutput(session, frame.count)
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

    // MARK: Frames of one receiver

    /// Encodes a frame for this receiver alone, directly into its output. A large payload is sent
    /// by reference.
    private func writeUnshared(
        _ message: inout Message, _ options: Delivery, _ expiry: UInt32?,
        _ version: ProtocolVersion, _ session: SessionHandle
    ) {
        guard session.pointee.isMounted else {
            return writeUnshared(&message, message.head, options, expiry, version, session)
        }
        withUnmounted(&message, session) {
            writeUnshared(&$0, $1, options, expiry, version, session)
        }
    }

    @inline(__always)
    private func writeUnshared(
        _ message: inout Message, _ head: MessageHead, _ options: Delivery, _ expiry: UInt32?,
        _ version: ProtocolVersion, _ session: SessionHandle
    ) {
        var alias = outboundAlias(message, session)
        let byReference = message.payload.count >= WorkerLimits.sharedPayloadMin
        options.subscriptionIDs.withAll { identifiers in
            var encoding = publishEncoding(
                message, head, options, expiry, version, alias: alias, subscriptionIDs: identifiers)
            if alias.number != 0, !fits(encoding, session) {
                // The verdict has found that the packet fits, so the alias is what exceeds the
                // limit. A later, smaller message can establish a new one.
                if alias.isNew { session.pointee.cold?.outboundAliases?.removeNewest() }
                alias = .none
                encoding = publishEncoding(
                    message, head, options, expiry, version, alias: .none,
                    subscriptionIDs: identifiers)
            }
            let inPlace = byReference ? encoding.headerSize : encoding.totalSize
            let destination = services.output.reserve(inPlace, session)
            encoding.writeHeader(
                to: destination, topic: alias.isKnown ? Self.emptyTopic : head.topic,
                forwarded: head.forwarded, subscriptionIDs: identifiers)
            if !byReference, let payload = message.payload.baseAddress {
                (destination + encoding.headerSize).copyMemory(
                    from: payload, byteCount: message.payload.count)
            }
            services.output.wrote(inPlace, messages: 1, session)
            if byReference { writeLargePayload(&message, session) }
            recordOutput(session, encoding.totalSize)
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
}
