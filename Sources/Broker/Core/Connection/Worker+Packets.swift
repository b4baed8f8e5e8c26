import Base
import MQTT
import Policy

extension Worker {
    /// Handles every complete packet in a connection's input, in order, and returns the number of
    /// bytes consumed. Stops early if a packet has to wait. The remaining bytes are passed in again
    /// later.
    package func receive(
        _ index: Int32, _ bytes: UnsafeMutableRawBufferPointer
    ) -> Int {
        let session = sessions[pointer: index]
        session.pointee.lastReceived = now
        publisherNames.session = nil
        run.end()
        input.beginReading(index)
        let isTraced = output.tracer != nil
        if isTraced { traceInput(bytes, session) }
        let consumed = handlePackets(bytes, session, index)
        if isTraced { output.tracer?.consumed(consumed, session) }
        input.endReading()
        sessions.received.count(consumed, session)
        pauseIfOutputBacklogged(session)
        return consumed
    }

    /// Stops reading from a client whose unsent output exceeds `outputHeldMax`. This is the only
    /// bound on queued responses. `outputDrained` resumes reading.
    private func pauseIfOutputBacklogged(_ session: UnsafeMutablePointer<Session>) {
        guard output.isAbove(WorkerLimits.outputHeldMax, session),
            session.pointee.phase == .live, !session.pointee.pause.isPaused,
            output.isAbove(WorkerLimits.outputHeldMax + outputAllowance(session), session)
        else { return }
        pauseInput(session, for: .outputBacklog)
        session.pointee.flags.insert(.outputFull)
    }

    private func handlePackets(
        _ bytes: UnsafeMutableRawBufferPointer, _ session: UnsafeMutablePointer<Session>,
        _ index: Int32
    ) -> Int {
        let span = RawSpan(_unsafeBytes: UnsafeRawBufferPointer(bytes))
        let yieldsAt = metrics.deliveriesCaused &+ input.quantum
        var offset = 0
        var last = 0
        while offset < bytes.count {
            if session.pointee.pause.isPaused || session.pointee.phase == .closing { break }
            let limit = packetSizeLimit(session)
            switch FixedHeader.decode(span, offset: offset, maximumPacketSize: limit) {
            case .frame(let header):
                if mustWait(header, session, index) { return offset }
                last = offset
                let passed =
                    passBatch(
                        PublishBatchStart(
                            header: header, offset: offset, packetSizeMax: limit,
                            yieldsAt: yieldsAt), span, session, index)
                    ?? passAcknowledgements(header, offset, span, session, index)
                if let end = passed {
                    offset = end
                    if metrics.deliveriesCaused > yieldsAt { yieldInput(session, index) }
                    continue
                }
                offset &+= header.totalSize
                metrics.packetsIn &+= 1
                handle(header, span, session, index)
                if session.pointee.flags.contains(.metersInput) {
                    meterInput(header.totalSize, session, index)
                }
                if metrics.deliveriesCaused > yieldsAt { yieldInput(session, index) }
            case .needMore(let size):
                handleIncompletePacket(size: size, received: bytes.count &- offset, session, index)
                return offset
            case .fault(let fault):
                guessProtocolVersion(span, offset, session)
                refuse(fault, session, index, size: Self.announcedSize(span, offset))
                return bytes.count
            }
        }
        if session.pointee.pause.isFor(.authorization), session.pointee.phase != .closing {
            // Leave the last packet unconsumed. It is handled again once the authorizer has
            // responded.
            metrics.packetsIn &-= 1
            return last
        }
        // A closing connection consumes all remaining input without parsing it.
        return session.pointee.phase == .closing ? bytes.count : offset
    }

    /// Whether a complete packet must stay in the input for now. If so, the connection is paused.
    @inline(__always)
    private func mustWait(
        _ header: FixedHeader, _ session: UnsafeMutablePointer<Session>, _ index: Int32
    ) -> Bool {
        if header.type == .subscribe || header.type == .unsubscribe,
            waitsForPublishes(session, index)
        {
            return true
        }
        let size = header.totalSize
        return size > LargePacketGate.smallBytesMax
            && !admitLargePacket(size: size, received: size, session, index)
    }

    @inline(__always)
    private func handleIncompletePacket(
        size: Int, received: Int, _ session: UnsafeMutablePointer<Session>, _ index: Int32
    ) {
        if session.pointee.phase == .awaitsConnect {
            session.pointee.cold?.hasSentBytes = true
        } else if size > LargePacketGate.smallBytesMax {
            _ = admitLargePacket(size: size, received: received, session, index)
        }
    }

    /// The size that the fixed header at `offset` announces; 0 if it is malformed.
    private static func announcedSize(_ bytes: RawSpan, _ offset: Int) -> Int {
        switch FixedHeader.decode(bytes, offset: offset, maximumPacketSize: .max) {
        case .frame(let header): header.totalSize
        case .needMore(let size): size
        case .fault: 0
        }
    }

    /// The name of the option that sets `packetSizeLimit`.
    func packetSizeOption(_ session: UnsafeMutablePointer<Session>) -> String {
        session.pointee.phase == .live
            ? "MaxUserPayloadBytes=\(session.pointee.agreed.packetBytesMax)"
            : "limits.bytesBeforeConnect"
    }

    /// Whether the connection's input is paused because of work that this worker has in progress.
    package func isHeld(_ index: Int32) -> Bool {
        sessions[pointer: index].pointee.pause.isPaused
    }

    private func packetSizeLimit(_ session: UnsafeMutablePointer<Session>) -> Int {
        session.pointee.phase == .live
            ? Int(session.pointee.agreed.packetBytesMax)
            : limits.bytesBeforeConnect
    }

    func decodeOptions(_ session: UnsafeMutablePointer<Session>) -> DecodeOptions {
        DecodeOptions(
            version: session.pointee.windows.version, receiver: .server,
            userPropertiesMax: tenants[session.pointee.tenant].pointee.settings.userPropertiesMax,
            rejectsControlCharacters: false)
    }

    private func handle(
        _ header: FixedHeader, _ bytes: RawSpan, _ session: UnsafeMutablePointer<Session>,
        _ index: Int32
    ) {
        do throws(DecodeFault) {
            if session.pointee.phase == .live {
                try handleLive(header, bytes, session, index)
            } else {
                try handleBeforeLive(header, bytes, session, index)
            }
        } catch {
            guessProtocolVersion(bytes, header.body.end - header.totalSize, session)
            let text = error.concernsText ? self.text(at: header, bytes, session) : nil
            refuse(error, session, index, text)
        }
    }

    /// If an invalid CONNECT looks like MQTT 5.0, sets the session's version so that the response
    /// uses the 5.0 format.
    private func guessProtocolVersion(
        _ bytes: RawSpan, _ offset: Int, _ session: UnsafeMutablePointer<Session>
    ) {
        guard session.pointee.phase == .awaitsConnect,
            ConnectPacket.looksLikeVersion5(bytes, offset: offset)
        else { return }
        session.pointee.windows = InflightWindows(
            version: .v5, isStored: false, receiveMaximum: .max)
    }

    private func handleLive(
        _ header: FixedHeader, _ bytes: RawSpan, _ session: UnsafeMutablePointer<Session>,
        _ index: Int32
    ) throws(DecodeFault) {
        let options = decodeOptions(session)
        switch header.type {
        case .publish:
            if run.isOpen, !overload.isShedding,
                let packet = PublishPacket.decode(header, bytes, options.version, like: run.first)
            {
                handleRepeated(packet, header, bytes, session, index)
                return
            }
            let packet = try PublishPacket.decode(header, bytes, options)
            handlePublish(packet, header, bytes, session, index)
        case .puback, .pubrec, .pubrel, .pubcomp:
            let packet = try AckPacket.decode(header, bytes, options)
            handleAcknowledgement(header.type, packet, session, index)
        case .subscribe:
            let packet = try SubscribePacket.decode(header, bytes, options)
            handleSubscribe(packet, bytes, session, index)
        case .unsubscribe:
            let packet = try UnsubscribePacket.decode(header, bytes, options)
            handleUnsubscribe(packet, bytes, session, index)
        case .pingreq:
            try PingPacket.check(header, options)
            sendPingResponse(session)
            report(.pingReq, session) { .packet(.pingReq(answered: true)) }
        case .disconnect:
            let packet = try DisconnectPacket.decode(header, bytes, options)
            handleDisconnect(packet, session, index)
        case .auth:
            let packet = try AuthPacket.decode(header, bytes, options)
            // Re-authentication may change the client's permissions.
            run.end()
            handleAuth(packet, session, index)
        case .connect, .connack, .suback, .unsuback, .pingresp:
            // A second CONNECT is a protocol error [MQTT-3.1.0-2]. Only a server sends the other
            // types.
            throw .packetTypeUnexpected
        }
    }

    private func handleBeforeLive(
        _ header: FixedHeader, _ bytes: RawSpan, _ session: UnsafeMutablePointer<Session>,
        _ index: Int32
    ) throws(DecodeFault) {
        if session.pointee.phase == .awaitsConnect, header.type == .connect {
            let packet = try ConnectPacket.decode(header, bytes, decodeOptions(session))
            coldState(session).connectRead = (
                UInt32(clamping: header.totalSize), LatencyMetrics.stamp(now)
            )
            handleConnect(packet, session, index)
        } else if session.pointee.phase == .authenticating, header.type == .auth {
            let packet = try AuthPacket.decode(header, bytes, decodeOptions(session))
            handleAuth(packet, session, index)
        } else if session.pointee.phase == .authenticating, header.type == .disconnect {
            end(session, index, .channel(.enhancedAuthAbortByClient))
        } else {
            throw .packetTypeUnexpected
        }
    }

    /// Rejects an invalid packet and closes the connection. Depending on phase and protocol
    /// version, the response is a CONNACK while connecting, a DISCONNECT (5.0) once connected, or
    /// nothing.
    func refuse(
        _ fault: DecodeFault, _ session: UnsafeMutablePointer<Session>, _ index: Int32,
        _ text: (kind: FaultyText.Kind, value: String)? = nil, size: Int = 0
    ) {
        metrics.badPackets &+= 1
        let cause = cause(of: fault, size: size, session)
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
                    writeConnack(session, .v311, .unsupportedProtocolVersion)
                }
                end(session, index, .channel(.unacceptedProtocolVer))
            case .malformed, .protocolError, .limit:
                if session.pointee.windows.version == .v5, fault != .truncated {
                    writeConnack(session, .v5, fault.reasonCode)
                }
                end(session, index, .channel(channelEvent(text?.kind, statement)), because: cause)
            }
        case .authenticating, .claiming, .attaching:
            disconnect(
                session, index, fault.reasonCode, .channel(.protocolError(statement: statement)),
                because: cause)
        case .live:
            disconnect(
                session, index, fault.reasonCode,
                .disconnect(disconnectEvent(fault, text, statement)), because: cause)
        case .closing: break
        }
    }

    /// Names the limit that caused a fault. Returns nil if the event needs no further explanation.
    private func cause(
        of fault: DecodeFault, size: Int, _ session: UnsafeMutablePointer<Session>
    ) -> EventCause? {
        if fault == .userPropertiesTooMany {
            return EventCause("the packet has too many user properties", "MaxUserProperties")
        }
        guard fault == .packetTooLarge else { return nil }
        return EventCause("the packet is too large: \(size) bytes", packetSizeOption(session))
    }

    private func text(
        at header: FixedHeader, _ bytes: RawSpan, _ session: UnsafeMutablePointer<Session>
    ) -> (kind: FaultyText.Kind, value: String)? {
        FaultyText.find(in: header, bytes, session.pointee.windows.version).map {
            ($0.kind, String(decoding: bytes.array($0.range), as: UTF8.self))
        }
    }

    /// A CONNECT that is rejected for an invalid string field has a specific event for that field.
    private func channelEvent(_ text: FaultyText.Kind?, _ statement: String) -> ChannelEvent {
        switch text {
        case .clientID: .malformedClientIdentifier
        case .username: .malformedUsername
        case .willTopic: .malformedWillTopic
        case .topicName, .topicFilter, nil: .protocolError(statement: statement)
        }
    }

    private func disconnectEvent(
        _ fault: DecodeFault, _ text: (kind: FaultyText.Kind, value: String)?,
        _ statement: String
    ) -> DisconnectEvent {
        switch text?.kind {
        case .topicName where fault.scope == .protocolError:
            .invalidTopic(topic: text?.value ?? "")
        case .topicName: .malformedTopic(topic: text?.value ?? "")
        case .topicFilter: .malformedTopicFilter(filter: text?.value ?? "")
        case .clientID, .username, .willTopic, nil:
            fault.scope == .protocolError
                ? .protocolViolation(statement: statement) : .badPacket(cause: statement)
        }
    }
}
