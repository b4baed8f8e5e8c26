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
        guard usesFrames else { return readPackets(client, bytes) }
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
        var offset = 0
        defer { sendResponses(client) }
        while true {
            switch FixedHeader.decode(span, offset: offset, maximumPacketSize: .max) {
            case .needMore: return offset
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
            }
        }
    }

    @inline(__always)
    private func read(
        _ client: UnsafeMutablePointer<LoadClient>, _ header: FixedHeader, _ bytes: RawSpan,
        _ now: UInt64
    ) throws(DecodeFault) {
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
        case .disconnect(let packet): exchange.note("DISCONNECT: \(packet.reasonCode)")
        case .unsuback, .pingresp: break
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
        switch packet.qos {
        case .atMostOnce: break
        case .atLeastOnce:
            if groups[Int(client.pointee.group)].acknowledges {
                acknowledge(.puback, packet.packetID)
            }
        case .exactlyOnce:
            acknowledge(.pubrec, packet.packetID)
            guard client.pointee.receivedIDs.insert(packet.packetID) else {
                state.pointee.counters.redelivered += 1
                return
            }
        }
        state.pointee.counters.receivedBytes += UInt64(size)
        if packet.retain { state.pointee.counters.retainedReceived += 1 }
        bytes.withUnsafeBytes { bytes in
            check(
                client, UnsafeRawBufferPointer(rebasing: bytes[packet.payload.range]), now)
        }
    }

    @inline(__always)
    private func acknowledge(_ type: PacketType, _ packetID: UInt16) {
        let version = plan.target.version
        state.pointee.responses.append(count: 4) {
            _ = AckEncoding.write(type, version, packetID: packetID, reasonCode: .success, to: $0)
        }
    }

    private func sendResponses(_ client: UnsafeMutablePointer<LoadClient>) {
        let bytes = state.pointee.responses.bytes
        guard let start = bytes.baseAddress, bytes.count > 0 else { return }
        emit(client, bytes.count) { $0.copyMemory(from: start, byteCount: bytes.count) }
        state.pointee.responses.removeAll()
    }

    // MARK: Acknowledgements

    private func takeAcknowledgement(
        _ client: UnsafeMutablePointer<LoadClient>, _ type: PacketType, _ packet: AckPacket,
        _ now: UInt64
    ) {
        guard client.pointee.publisher >= 0 else {
            return refuse(client, "acknowledgement for a client that does not publish")
        }
        let publisher = publishers + Int(client.pointee.publisher)
        let isRefused = packet.reasonCode.rawValue >= 0x80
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
                exchange.note("PUBLISH refused: \(packet.reasonCode)")
            }
            if isMeasured(intended) {
                let latency = now > intended ? now - intended : 0
                state.pointee.acknowledgement.record(latency)
                state.pointee.intervalAcknowledgement.record(latency)
            }
            activate(client.pointee.publisher)
        }
    }
}
