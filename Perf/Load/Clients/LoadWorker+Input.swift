import Base
import EventLoops
import MQTT
import WebSocket

/// Input handling: decodes frames and packets, and responds to them. Runs for every received
/// message, and allocates nothing for PUBLISH or its acknowledgements.
extension LoadWorker {
    func accepted(
        _ connection: ConnectionID, listener: Int, peer: PeerAddress, local: PeerAddress
    ) {}

    func received(
        _ connection: ConnectionID, bytes: UnsafeMutableRawBufferPointer
    ) -> Int {
        let position = Int(loop.slot(of: connection))
        guard position >= 0 else { return bytes.count }
        let client = clients + position
        guard client.pointee.usesFrames else { return readPackets(client, bytes) }
        var taken = 0
        if client.pointee.phase == .upgrading {
            guard let count = takeUpgrade(client, bytes) else { return 0 }
            taken = count
        }
        let rest = UnsafeMutableRawBufferPointer(rebasing: bytes[taken...])
        return taken + readFrames(client, rest)
    }

    private func readFrames(
        _ client: UnsafeMutablePointer<LoadClient>, _ bytes: UnsafeMutableRawBufferPointer
    ) -> Int {
        decoding: while true {
            switch client.pointee.frames.decode(bytes) {
            case .exhausted: break decoding
            case .ping(let payload): respondToPing(client, Array(bytes[payload.range]))
            case .close, .fault:
                refuse(client, "the broker closed the WebSocket or sent an invalid frame")
                return bytes.count
            }
        }
        let plain = UnsafeMutableRawBufferPointer(
            rebasing: bytes[..<client.pointee.frames.plainCount])
        let consumed = readPackets(client, plain)
        return client.pointee.frames.settle(bytes, consumed: consumed)
    }

    private func respondToPing(_ client: UnsafeMutablePointer<LoadClient>, _ payload: [UInt8]) {
        guard client.pointee.phase != .silent else { return }
        state.pointee.scratch.removeAll()
        ClientFrameEncoder.append(
            .pong, payload, mask: mask(client), to: &state.pointee.scratch)
        loop.append(client.pointee.connection, state.pointee.scratch.bytes)
    }

    private func readPackets(
        _ client: UnsafeMutablePointer<LoadClient>, _ bytes: UnsafeMutableRawBufferPointer
    ) -> Int {
        let span = RawSpan(_unsafeBytes: UnsafeRawBufferPointer(bytes))
        let now = clock
        var offset = isPlain ? 0 : continueDownload(client, bytes)
        var packets = 0
        defer {
            sendResponses(client)
            if !isPlain { throttle(client, bytes: offset, packets: packets) }
        }
        while true {
            switch FixedHeader.decode(span, offset: offset, maximumPacketSize: .max) {
            case .needMore(let size):
                if size > Download.bytesMin {
                    offset += beginDownload(client, .init(rebasing: bytes[offset...]), size: size)
                }
                return offset
            case .fault(let fault):
                refuse(client, "invalid packet from the broker: \(fault)")
                return bytes.count
            case .frame(let header):
                do throws(DecodeFault) {
                    try read(client, header, span, now)
                } catch {
                    refuse(client, "invalid packet from the broker: \(error)")
                    return bytes.count
                }
                offset += header.totalSize
                packets &+= 1
            }
        }
    }

    @inline(__always)
    private func read(
        _ client: UnsafeMutablePointer<LoadClient>, _ header: FixedHeader, _ bytes: RawSpan,
        _ now: UInt64
    ) throws(DecodeFault) {
        let decodeOptions = groups[Int(client.pointee.group)].decodeOptions
        switch header.type {
        case .publish:
            let packet = try PublishPacket.decode(header, bytes, decodeOptions)
            takePublish(client, packet, bytes, header.totalSize, now)
        case .puback, .pubrec, .pubcomp:
            let packet = try AckPacket.decode(header, bytes, decodeOptions)
            takeAcknowledgement(client, header.type, packet, now)
        case .pubrel:
            let packet = try AckPacket.decode(header, bytes, decodeOptions)
            client.pointee.receivedIDs.remove(packet.packetID)
            acknowledge(.pubcomp, packet.packetID)
        case .connack, .suback, .unsuback, .pingresp, .disconnect, .auth, .connect,
            .subscribe, .unsubscribe, .pingreq:
            try readControlPacket(client, Packet.decode(header, bytes, decodeOptions))
        }
    }

    private func readControlPacket(_ client: UnsafeMutablePointer<LoadClient>, _ packet: Packet) {
        switch packet {
        case .connack(let packet): handleConnack(client, packet)
        case .suback(let packet): subscribed(client, packet)
        case .disconnect(let packet):
            if client.pointee.phase != .silent { note("DISCONNECT: \(packet.reasonCode)", client) }
        case .pingresp: count(.pingResponses, client)
        case .unsuback: break
        case .connect, .publish, .acknowledgement, .subscribe, .unsubscribe, .pingreq, .auth:
            refuse(client, "unexpected packet type from the broker")
        }
    }

    // MARK: Messages

    @inline(__always)
    private func takePublish(
        _ client: UnsafeMutablePointer<LoadClient>, _ packet: PublishPacket, _ bytes: RawSpan,
        _ size: Int, _ now: UInt64
    ) {
        guard accept(client, packet.qos, packet.packetID) else { return }
        state.pointee.counters.receivedBytes += UInt64(size)
        if packet.retain { state.pointee.counters.retainedReceived += 1 }
        bytes.withUnsafeBytes { bytes in
            let payload = UnsafeRawBufferPointer(rebasing: bytes[packet.payload.range])
            if isPlain {
                check(client, payload, now)
            } else {
                let topic = UnsafeRawBufferPointer(rebasing: bytes[packet.topic.range])
                checkAny(client, packet, topic: topic, payload: payload, now)
            }
        }
    }

    /// Acknowledges a message. Returns false if it is a QoS 2 message that the client has already.
    @inline(__always)
    func accept(_ client: UnsafeMutablePointer<LoadClient>, _ qos: QoS, _ packetID: UInt16) -> Bool
    {
        switch qos {
        case .atMostOnce: break
        case .atLeastOnce:
            if groups[Int(client.pointee.group)].acknowledges { respond(.puback, packetID, client) }
        case .exactlyOnce:
            respond(.pubrec, packetID, client)
            guard client.pointee.receivedIDs.insert(packetID) else {
                state.pointee.counters.redelivered += 1
                return false
            }
        }
        return true
    }

    @inline(__always)
    private func respond(
        _ type: PacketType, _ packetID: UInt16, _ client: UnsafeMutablePointer<LoadClient>
    ) {
        groups[Int(client.pointee.group)].respondsLate
            ? acknowledgeLater(type, packetID, client) : acknowledge(type, packetID)
    }

    @inline(__always)
    func acknowledge(_ type: PacketType, _ packetID: UInt16) {
        // A success has the same four bytes in every version.
        state.pointee.responses.append(count: 4) {
            _ = AckEncoding.write(type, .v311, packetID: packetID, reasonCode: .success, to: $0)
        }
    }

    func sendResponses(_ client: UnsafeMutablePointer<LoadClient>) {
        let bytes = state.pointee.responses.bytes
        guard let start = bytes.baseAddress, bytes.count > 0 else { return }
        if client.pointee.phase != .silent {
            emit(client, bytes.count) { $0.copyMemory(from: start, byteCount: bytes.count) }
        }
        state.pointee.responses.removeAll()
    }

    // MARK: Acknowledgements

    private func takeAcknowledgement(
        _ client: UnsafeMutablePointer<LoadClient>, _ type: PacketType, _ packet: AckPacket,
        _ now: UInt64
    ) {
        if !isPlain, ledger != nil, packet.packetID == Self.birthID {
            return finishBirth(client, type, packet)
        }
        guard client.pointee.publisher >= 0 else {
            return refuse(client, "acknowledgement for a client that does not publish")
        }
        var publisher = publishers + Int(client.pointee.publisher)
        while case let next = Int(publisher.pointee.next), next >= 0,
            packet.packetID > publishers[next].window.base
        {
            publisher = publishers + next
        }
        // A repeated PUBREL may get a PUBCOMP with a failure code.
        let isRefused = packet.reasonCode.rawValue >= 0x80 && type != .pubcomp
        let step: PacketIDWindow.Step
        if type == .pubrec, !isRefused {
            step = publisher.pointee.window.release(packet.packetID)
        } else {
            step = publisher.pointee.window.finish(
                packet.packetID, wasReleased: type == .pubcomp)
        }
        switch step {
        case .released: acknowledge(.pubrel, packet.packetID)
        case .unknown: state.pointee.counters.protocolErrors += 1
        case .done(let intended):
            state.pointee.counters.acknowledged += 1
            state.pointee.counters.unacknowledged -= 1
            if isRefused {
                state.pointee.counters.refused += 1
                note("PUBLISH refused: \(packet.reasonCode)", client)
                state.pointee.refused[Int(publisher.pointee.stream), default: []].append(
                    publisher.pointee.window.sequence(of: packet.packetID))
            }
            if isMeasured(intended) {
                let latency = now > intended ? now - intended : 0
                state.pointee.acknowledgement.record(latency)
                state.pointee.intervalAcknowledgement.record(latency)
            }
            if !isPlain { tallyResponse(to: publisher, isRefused: isRefused, due: intended, now) }
            activate(Int32(publisher - publishers))
            if client.pointee.connectsPerMessage { disconnectIfDone(client) }
        }
    }
}
