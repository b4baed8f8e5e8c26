import Base
import MQTT
import Policy

/// Fast path for consecutive success acknowledgements in one read. Acknowledgements for
/// consecutively sent messages are processed as a batch.
///
/// | packet type | effect on the awaiting messages | broker sends |
/// |---|---|---|
/// | PUBACK, PUBCOMP | finished | queued messages |
/// | PUBREC | now await PUBCOMP | PUBREL |
/// | PUBREL | the client's own are released | PUBCOMP |
///
/// The first packet that does not fit is handled individually by `handleAcknowledgement`. So is
/// every acknowledgement of a persistent session that has QoS 2 or may concern a shared group.
extension ConnectionHandler {
    /// Processes the acknowledgements that begin at `start`. Returns the offset after them, or nil
    /// if the fast path does not apply to this packet.
    @inline(__always)
    func passAcknowledgements(
        _ header: FixedHeader, _ start: Int, _ bytes: RawSpan, _ session: SessionHandle
    ) -> Int? {
        guard header.totalSize == AckEncoding.plainSize else { return nil }
        return takeAcknowledgements(header.type, start, bytes, session)
    }

    @inline(never)
    private func takeAcknowledgements(
        _ type: PacketType, _ start: Int, _ bytes: RawSpan, _ session: SessionHandle
    ) -> Int? {
        guard session.pointee.phase == .live, !services.tenants.isAnyDebugged,
            !session.pointee.flags.contains(.metersInput)
        else { return nil }
        let count = bytes.withUnsafeBytes { buffer -> Int in
            let rest = UnsafeRawBufferPointer(rebasing: buffer[start...])
            if session.pointee.windows.leasedCount > 0, type == .puback,
                case let count = takeDirect(rest, session), count > 0
            {
                return count
            }
            guard
                !session.pointee.windows.isStored || type == .puback && !session.pointee.usesGroups,
                !holdsLeases(session)
            else { return 0 }
            recordWindow(session)
            let packets = run(of: type, rest)
            return packets.isEmpty ? 0 : take(type, packets, session)
        }
        services.metrics[.packetsIn] &+= UInt64(count)
        return count == 0 ? nil : start &+ count &* AckEncoding.plainSize
    }

    /// Processes the leading PUBACKs that are for direct messages, and returns their number.
    @inline(never)
    private func takeDirect(_ packets: UnsafeRawBufferPointer, _ session: SessionHandle) -> Int {
        guard let stored = session.pointee.stored, stored.direct != nil else { return 0 }
        recordWindow(session)
        let (size, prefix) = (AckEncoding.plainSize, AckEncoding.plainPrefix(.puback))
        var count = 0
        while (count + 1) * size <= packets.count,
            packets.loadUnaligned(fromByteOffset: count * size, as: UInt16.self) == prefix,
            deliverer.direct.acknowledge(
                UInt16(bigEndian: packetID(packets, count)), stored, session)
        {
            count += 1
        }
        services.events.count(.qos1Confirmed, session.pointee.tenant, by: count)
        if count > 0 { sendQueued(session) }
        return count
    }

    /// Whether the session holds leases, in which case each acknowledgement must be reported to a
    /// group's inbox.
    @inline(__always)
    private func holdsLeases(_ session: SessionHandle) -> Bool {
        guard let cold = session.pointee.cold else { return false }
        return cold.share?.flights.isEmpty == false
    }

    /// Returns the leading packets of `bytes` that have the fixed header of a plain acknowledgement
    /// of `type`.
    private func run(
        of type: PacketType, _ bytes: UnsafeRawBufferPointer
    ) -> UnsafeRawBufferPointer {
        let size = AckEncoding.plainSize
        let prefix = AckEncoding.plainPrefix(type)
        let end = min(bytes.count / size, PacketIDOffsets.countMax) &* size
        var offset = 0
        while offset < end, bytes.loadUnaligned(fromByteOffset: offset, as: UInt16.self) == prefix {
            offset &+= size
        }
        return UnsafeRawBufferPointer(rebasing: bytes[..<offset])
    }

    /// Returns the number of packets processed.
    private func take(
        _ type: PacketType, _ packets: UnsafeRawBufferPointer, _ session: SessionHandle
    ) -> Int {
        let tenant = session.pointee.tenant
        switch type {
        case .puback:
            return finish(packets, .awaitsPuback, .qos1Confirmed, session)
        case .pubcomp:
            return finish(packets, .awaitsPubcomp, .qos2Confirmed, session)
        case .pubrec:
            let count = session.pointee.windows.advanceOutbound(
                packets, from: .awaitsPubrec, to: .awaitsPubcomp)
            respond(packets, count, with: .pubrel, session)
            services.events.count(.qos2Received, tenant, by: count)
            return count
        case .pubrel:
            let count = release(packets, session)
            respond(packets, count, with: .pubcomp, session)
            return count
        case .connect, .connack, .publish, .subscribe, .suback, .unsubscribe, .unsuback, .pingreq,
            .pingresp, .disconnect, .auth:
            return 0
        }
    }

    private func finish(
        _ packets: UnsafeRawBufferPointer, _ phase: OutboundWindow.Phase, _ kind: EventKind,
        _ session: SessionHandle
    ) -> Int {
        let firstStored =
            session.pointee.windows.isStored
            ? session.pointee.windows.outbound.sequence(of: UInt16(bigEndian: packetID(packets, 0)))
            : nil
        let count = session.pointee.windows.advanceOutbound(packets, from: phase, to: .finished)
        guard count > 0 else { return 0 }
        session.pointee.windows.recordFinished(count, now: services.now)
        services.events.count(kind, session.pointee.tenant, by: count)
        if let share = session.pointee.cold?.share { groupHandler.endRuns(count, share, session) }
        if let firstStored {
            let last = firstStored + UInt64(count - 1)
            if count > 1 { session.pointee.stored?.finish(firstStored..<last) }
            deliverer.acknowledgeStored(last, .puback, session)
        }
        sendQueued(session)
        return count
    }

    private func release(_ packets: UnsafeRawBufferPointer, _ session: SessionHandle) -> Int {
        var count = 0
        while count &* AckEncoding.plainSize < packets.count,
            session.pointee.windows.releaseInbound(UInt16(bigEndian: packetID(packets, count)))
        {
            count &+= 1
        }
        return count
    }

    private func respond(
        _ packets: UnsafeRawBufferPointer, _ count: Int, with type: PacketType,
        _ session: SessionHandle
    ) {
        guard count > 0 else { return }
        services.sendAcknowledgements(type, count, session) { packetID(packets, $0) }
    }

    /// The packet id in network byte order, as it appears in the packet.
    @inline(__always)
    private func packetID(_ packets: UnsafeRawBufferPointer, _ number: Int) -> UInt16 {
        packets.loadUnaligned(
            fromByteOffset: number &* AckEncoding.plainSize &+ 2, as: UInt16.self)
    }
}
