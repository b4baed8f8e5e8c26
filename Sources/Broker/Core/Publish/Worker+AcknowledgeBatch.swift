import Base
import MQTT
import Policy

/// Acknowledgements that stand one behind the other in a read and say nothing but success: those
/// for messages that were sent one after the other are taken together.
///
/// | they are | of messages that wait for it | answered with |
/// |---|---|---|
/// | PUBACK, PUBCOMP | finished | what the queue holds |
/// | PUBREC | wait for PUBCOMP | PUBREL |
/// | PUBREL | (the client's own) released | PUBCOMP |
///
/// The first that is anything else is handled by itself (`handleAcknowledgement`), like all of a
/// stored session, whose inbox hears of each.
extension Worker {
    /// Takes those that begin at `start`; where they end, or nil if the packet is none.
    @inline(__always)
    func passAcknowledgements(
        _ header: FixedHeader, _ start: Int, _ bytes: RawSpan,
        _ session: UnsafeMutablePointer<Session>, _ index: Int32
    ) -> Int? {
        guard header.totalSize == AckEncoding.plainSize else { return nil }
        return takeAcknowledgements(header.type, start, bytes, session, index)
    }

    @inline(never)
    private func takeAcknowledgements(
        _ type: PacketType, _ start: Int, _ bytes: RawSpan,
        _ session: UnsafeMutablePointer<Session>, _ index: Int32
    ) -> Int? {
        guard session.pointee.phase == .live, !session.pointee.windows.isStored,
            !tenants.isAnyDebugged,
            !session.pointee.flags.contains(.metersInput), !holdsLeases(session)
        else { return nil }
        let count = bytes.withUnsafeBytes { buffer -> Int in
            let packets = run(of: type, UnsafeRawBufferPointer(rebasing: buffer[start...]))
            return packets.isEmpty ? 0 : take(type, packets, session, index)
        }
        metrics.packetsIn &+= UInt64(count)
        return count == 0 ? nil : start &+ count &* AckEncoding.plainSize
    }

    /// Whether a group's inbox hears of each acknowledgement.
    @inline(__always)
    private func holdsLeases(_ session: UnsafeMutablePointer<Session>) -> Bool {
        guard let cold = session.pointee.cold else { return false }
        return cold.share?.flights.isEmpty == false
    }

    /// The packets at the front that begin alike.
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

    /// How many of them were taken.
    private func take(
        _ type: PacketType, _ packets: UnsafeRawBufferPointer,
        _ session: UnsafeMutablePointer<Session>, _ index: Int32
    ) -> Int {
        let tenant = session.pointee.tenant
        switch type {
        case .puback:
            return finish(packets, .awaitsPuback, .qos1Confirmed, session, index)
        case .pubcomp:
            return finish(packets, .awaitsPubcomp, .qos2Confirmed, session, index)
        case .pubrec:
            let count = session.pointee.windows.advanceOutbound(
                packets, from: .awaitsPubrec, to: .awaitsPubcomp)
            respond(packets, count, with: .pubrel, session)
            events.count(.qos2Received, tenant, by: count)
            return count
        case .pubrel:
            let count = release(packets, session)
            respond(packets, count, with: .pubcomp, session)
            if count > 0 { resumeInput(session, from: .openPublishes) }
            return count
        case .connect, .connack, .publish, .subscribe, .suback, .unsubscribe, .unsuback, .pingreq,
            .pingresp, .disconnect, .auth:
            return 0
        }
    }

    private func finish(
        _ packets: UnsafeRawBufferPointer, _ phase: OutboundWindow.Phase, _ kind: EventKind,
        _ session: UnsafeMutablePointer<Session>, _ index: Int32
    ) -> Int {
        let count = session.pointee.windows.advanceOutbound(packets, from: phase, to: .finished)
        guard count > 0 else { return 0 }
        session.pointee.windows.recordFinished(count, now: now)
        events.count(kind, session.pointee.tenant, by: count)
        if let share = session.pointee.cold?.share { endRuns(count, share, session) }
        sendQueued(session, index)
        return count
    }

    private func release(
        _ packets: UnsafeRawBufferPointer, _ session: UnsafeMutablePointer<Session>
    ) -> Int {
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
        _ session: UnsafeMutablePointer<Session>
    ) {
        guard count > 0 else { return }
        sendAcknowledgements(type, count, session) { packetID(packets, $0) }
    }

    /// As it stands in the packet.
    @inline(__always)
    private func packetID(_ packets: UnsafeRawBufferPointer, _ number: Int) -> UInt16 {
        packets.loadUnaligned(
            fromByteOffset: number &* AckEncoding.plainSize &+ 2, as: UInt16.self)
    }
}
