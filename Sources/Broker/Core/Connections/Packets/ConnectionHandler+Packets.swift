import Base
import MQTT
import Policy

extension ConnectionHandler {
    /// Handles every complete packet in a connection's input, in order, and returns the number of
    /// bytes consumed. Stops early if a packet has to wait. The remaining bytes are passed in again
    /// later.
    func receive(
        _ index: Int32, _ bytes: UnsafeMutableRawBufferPointer
    ) -> Int {
        let session = services.sessions[index]
        session.pointee.lastReceived = services.now
        router.forgetPublisher()
        services.input.beginReading(index)
        let isTraced = services.output.tracer != nil
        if isTraced { services.traceInput(bytes, session) }
        let publishesBefore = services.metrics.load(.publishesIn)
        let writtenBefore = services.metrics.unqueuedDeliveries
        let consumed = handlePackets(bytes, session)
        services.input.wakeUps.recordRead(from: index)
        if services.metrics.load(.publishesIn) != publishesBefore,
            services.input.wakeUps.isAutomatic
        {
            services.input.wakeUps.recordPublishes(
                Int(truncatingIfNeeded: services.metrics.load(.publishesIn) &- publishesBefore),
                from: index,
                isWritten: services.metrics.unqueuedDeliveries != writtenBefore, at: services.now)
        }
        if isTraced { services.output.tracer?.consumed(consumed, session) }
        services.input.endReading()
        services.sessions.countInput(
            consumed, messages: services.metrics.load(.publishesIn) &- publishesBefore, session)
        pauseIfOutputBacklogged(session)
        return consumed
    }

    /// Stops reading from a client whose unsent output exceeds `outputHeldMax`. This is the only
    /// bound on queued responses. `outputDrained` resumes reading.
    private func pauseIfOutputBacklogged(_ session: SessionHandle) {
        guard services.output.isAbove(WorkerLimits.outputHeldMax, session),
            session.pointee.phase == .live, !session.pointee.pause.isPaused,
            services.output.isAbove(
                WorkerLimits.outputHeldMax
                    + max(
                        session.pointee.outputAllowance,
                        services.output.backlogs.burstBytes(of: session)
                            - WorkerLimits.burstBytesMin), session)
        else { return }
        services.pauseInput(session, for: .outputBacklog)
        OutputWriter.markFull(session)
    }

    private func handlePackets(
        _ bytes: UnsafeMutableRawBufferPointer, _ session: SessionHandle
    ) -> Int {
        let span = RawSpan(_unsafeBytes: UnsafeRawBufferPointer(bytes))
        let yieldsAt = services.metrics.deliveriesCaused &+ services.input.quantum
        var offset = 0
        var last = 0
        while offset < bytes.count {
            if session.pointee.pause.isPaused || session.pointee.phase == .closing {
                // After `watchForClose`, a paused connection is read until more input arrives.
                if session.pointee.phase != .closing {
                    services.port.pauseInput(session.pointee.connection)
                }
                break
            }
            let limit = packetSizeLimit(session)
            switch FixedHeader.decode(span, offset: offset, maximumPacketSize: limit) {
            case .frame(let header):
                if mustWait(header, session) { return offset }
                last = offset
                let passed =
                    router.passBatch(
                        PublishBatchStart(
                            header: header, offset: offset, packetSizeMax: limit,
                            yieldsAt: yieldsAt), span, session)
                    ?? passAcknowledgements(header, offset, span, session)
                    ?? (header.type == .subscribe || header.type == .unsubscribe
                        ? passSubscriptionRun(header, offset, span, session) : nil)
                if let end = passed {
                    offset = end
                    if services.metrics.deliveriesCaused > yieldsAt { services.yieldInput(session) }
                    continue
                }
                offset &+= header.totalSize
                services.metrics[.packetsIn] &+= 1
                handle(header, span, session)
                if session.pointee.flags.contains(.metersInput) {
                    services.meterInput(header.totalSize, session)
                }
                if services.metrics.deliveriesCaused > yieldsAt { services.yieldInput(session) }
            case .needMore
            where session.pointee.phase == .awaitsConnect
                && bytes[offset] >> 4 != PacketType.connect.rawValue:
                // The rest may never come, for example if this is a short HTTP request.
                refuse(InvalidPacket(.packetTypeUnexpected, span, offset: offset), session)
                return bytes.count
            case .needMore(let size):
                handleIncompletePacket(size: size, received: bytes.count &- offset, session)
                return offset
            case .fault(let fault):
                guessProtocolVersion(span, offset, session)
                refuse(InvalidPacket(fault, span, offset: offset), session)
                return bytes.count
            }
        }
        if session.pointee.pause.isFor(.repeatsPacket), session.pointee.phase != .closing {
            // Leave the last packet unconsumed. It is handled again after the pause.
            services.metrics[.packetsIn] &-= 1
            return last
        }
        // A closing connection consumes all remaining input without parsing it.
        return session.pointee.phase == .closing ? bytes.count : offset
    }

    /// Whether a complete packet must stay in the input for now. If so, the connection is paused.
    /// The optimizer ignores `@inline(__always)` in a caller of this size.
    @_transparent
    private func mustWait(_ header: FixedHeader, _ session: SessionHandle) -> Bool {
        if header.type == .subscribe || header.type == .unsubscribe,
            delaysSubscriptionChange(session)
        {
            return true
        }
        let size = header.totalSize
        return size > Uploads.bytesMin && (size >= services.largeBytesMin || !uploads.isEmpty)
            && !admitLargePacket(size: size, received: size, session)
    }

    @inline(__always)
    private func handleIncompletePacket(size: Int, received: Int, _ session: SessionHandle) {
        if session.pointee.phase == .awaitsConnect {
            session.pointee.cold?.handshake.recordPartialPacket()
        } else if size > Uploads.bytesMin {
            _ = admitLargePacket(size: size, received: received, session)
        }
    }

    /// The name of the option that sets `packetSizeLimit`.
    func packetSizeOption(_ session: SessionHandle) -> String {
        session.pointee.phase == .live
            ? "MaxUserPayloadBytes=\(session.pointee.agreed.packetBytesMax)"
            : "limits.bytesBeforeConnect"
    }

    /// Whether the connection's input is paused because of work that this worker has in progress.
    func isHeld(_ index: Int32) -> Bool {
        services.sessions[index].pointee.pause.isPaused
    }

    private func packetSizeLimit(_ session: SessionHandle) -> Int {
        session.pointee.phase == .live
            ? Int(session.pointee.agreed.packetBytesMax)
            : services.limits.bytesBeforeConnect
    }

    func decodeOptions(_ session: SessionHandle) -> DecodeOptions {
        DecodeOptions(
            version: session.pointee.windows.version, receiver: .server,
            userPropertiesMax: services.tenants[session.pointee.tenant].pointee.settings
                .userPropertiesMax,
            rejectsControlCharacters: false)
    }

    private func handle(_ header: FixedHeader, _ bytes: RawSpan, _ session: SessionHandle) {
        do throws(DecodeFault) {
            if session.pointee.phase == .live {
                try handleLive(header, bytes, session)
            } else {
                try handleBeforeLive(header, bytes, session)
            }
        } catch {
            guessProtocolVersion(bytes, header.body.end - header.totalSize, session)
            refuse(InvalidPacket(error, header, bytes, session.pointee.windows.version), session)
        }
    }

    /// If an invalid CONNECT looks like MQTT 5.0, sets the session's version so that the response
    /// uses the 5.0 format.
    private func guessProtocolVersion(_ bytes: RawSpan, _ offset: Int, _ session: SessionHandle) {
        guard session.pointee.phase == .awaitsConnect,
            ConnectPacket.looksLikeVersion5(bytes, offset: offset)
        else { return }
        session.pointee.windows = InflightWindows(
            version: .v5, isStored: false, receiveMaximum: .max)
    }

    private func handleLive(
        _ header: FixedHeader, _ bytes: RawSpan, _ session: SessionHandle
    ) throws(DecodeFault) {
        if header.type == .publish, router.passRepeated(header, bytes, session) { return }
        switch header.type {
        case .publish:
            let options = decodeOptions(session)
            let packet = try PublishPacket.decode(header, bytes, options)
            if session.pointee.isMounted { return handleMounted(packet, bytes, session) }
            router.handlePublish(packet, header, bytes, session)
        case .puback, .pubrec, .pubrel, .pubcomp:
            let packet = try AckPacket.decode(header, bytes, decodeOptions(session))
            recordWindow(session)
            handleAcknowledgement(header.type, packet, session)
        case .pingreq:
            try PingPacket.check(header, decodeOptions(session))
            services.input.wakeUps.recordPing()
            services.sendPingResponse(session)
            services.report(.pingReq, session) { .packet(.pingReq(answered: true)) }
        case .subscribe, .unsubscribe, .disconnect, .auth, .connect, .connack, .suback, .unsuback,
            .pingresp:
            try handleControl(header, bytes, session)
        }
    }

    @inline(never)
    private func handleMounted(_ packet: PublishPacket, _ bytes: RawSpan, _ session: SessionHandle)
    {
        let isHandled = accessChecker.withMounted(packet, bytes, decodeOptions(session), session) {
            router.handlePublish($0, $1, $2, session)
        }
        // The fast paths would compare the next packet with bytes that are gone.
        router.forgetPublisher()
        guard !isHandled else { return }
        router.refusePublish(packet, router.prefixedTopic(packet, bytes), .topicInvalid, session)
    }

    /// The rare packets have a function of their own, so that the frequent ones are inlined.
    @inline(never)
    private func handleControl(_ header: FixedHeader, _ bytes: RawSpan, _ session: SessionHandle)
        throws(DecodeFault)
    {
        let options = decodeOptions(session)
        switch header.type {
        case .publish, .puback, .pubrec, .pubrel, .pubcomp, .pingreq: break
        case .subscribe:
            let packet = try SubscribePacket.decode(header, bytes, options)
            services.input.wakeUps.recordRoundTrip(of: session.index, at: services.now)
            subscriptionHandler.handleSubscribe(packet, bytes, session)
        case .unsubscribe:
            let packet = try UnsubscribePacket.decode(header, bytes, options)
            services.input.wakeUps.recordRoundTrip(of: session.index, at: services.now)
            subscriptionHandler.handleUnsubscribe(packet, bytes, session)
        case .disconnect:
            let packet = try DisconnectPacket.decode(header, bytes, options)
            handleDisconnect(packet, session)
        case .auth:
            let packet = try AuthPacket.decode(header, bytes, options)
            // Re-authentication may change the client's permissions.
            router.forgetPublisher()
            handleAuth(packet, session)
        case .connect, .connack, .suback, .unsuback, .pingresp:
            // A second CONNECT is a protocol error [MQTT-3.1.0-2]. Only a server sends the other
            // types.
            throw .packetTypeUnexpected
        }
    }

    private func handleBeforeLive(
        _ header: FixedHeader, _ bytes: RawSpan, _ session: SessionHandle
    ) throws(DecodeFault) {
        if session.pointee.phase == .awaitsConnect, header.type == .connect {
            let packet = try ConnectPacket.decode(header, bytes, decodeOptions(session))
            services.coldState(session).handshake.begin(
                packet, size: header.totalSize, now: services.now)
            handleConnect(packet, session)
        } else if session.pointee.phase == .authenticating, header.type == .auth {
            let packet = try AuthPacket.decode(header, bytes, decodeOptions(session))
            handleAuth(packet, session)
        } else if session.pointee.phase == .authenticating, header.type == .disconnect {
            closeConnection(session, .channel(.enhancedAuthAbortByClient))
        } else {
            throw .packetTypeUnexpected
        }
    }

    /// Rejects an invalid packet and closes the connection. Depending on phase and protocol
    /// version, the response is a CONNACK while connecting, a DISCONNECT (5.0) once connected, or
    /// nothing.
    func refuse(_ packet: InvalidPacket, _ session: SessionHandle) {
        services.metrics[.badPackets] &+= 1
        let fault = packet.fault
        let cause = packet.cause(sizeOption: packetSizeOption(session))
        let statement = "\(fault.what) \(fault.statement(in: session.pointee.windows.version))"
        switch session.pointee.phase {
        case .awaitsConnect:
            // Only a packet that looks like a CONNECT gets a response [MQTT-4.13.1-1]. A CONNECT
            // whose fields extend past its end gets none: its length is wrong, so no position in
            // the stream can be trusted.
            switch fault.scope {
            case .version:
                // The version is unknown, so respond in the 3.x format.
                if fault == .protocolVersionUnsupported {
                    services.writeConnack(session, .v311, .unsupportedProtocolVersion)
                }
                closeConnection(session, .channel(.unacceptedProtocolVer))
            case .malformed, .protocolError, .limit:
                if session.pointee.windows.version == .v5, fault != .truncated {
                    services.writeConnack(session, .v5, fault.reasonCode)
                }
                closeConnection(session, .channel(packet.channelEvent(statement)), because: cause)
            }
        case .authenticating, .claiming, .attaching, .subscribing:
            services.disconnect(
                session, fault.reasonCode, .channel(.protocolError(statement: statement)),
                because: cause)
        case .live:
            services.disconnect(
                session, fault.reasonCode,
                .disconnect(packet.disconnectEvent(statement)), because: cause)
        case .closing: break
        }
    }
}
