import Base
import MQTT
import Policy

/// All output to clients.
extension WorkerServices {
    /// Commits pending output before the port writes to the connection directly.
    func commitPendingOutput(_ index: Int32) { output.settle(sessions[index]) }

    // MARK: Control packets

    /// Sends a control packet that `write` encodes into the scratch writer.
    ///
    /// Returns false if nothing was written because the packet exceeds the client's maximum packet
    /// size.
    @discardableResult
    func send<Outcome>(_ session: SessionHandle, _ write: (inout ByteWriter) -> Outcome) -> Bool {
        guard output.writePacket(session, { _ = write(&$0) }) else { return false }
        metrics[.packetsOut] &+= 1
        return true
    }

    /// Fast path that sends a PUBACK, PUBREC, PUBREL or PUBCOMP without properties.
    @inline(__always)
    func sendAcknowledgement(
        _ type: PacketType, _ session: SessionHandle, packetID: UInt16, reasonCode: ReasonCode
    ) {
        let size = AckEncoding.write(
            type, session.pointee.windows.version, packetID: packetID, reasonCode: reasonCode,
            to: output.reserve(AckEncoding.shortSizeMax, session))
        output.wrote(size, session)
        metrics[.packetsOut] &+= 1
    }

    /// Sends `count` success acknowledgements. `packetID` returns each packet id in network byte
    /// order.
    @inline(__always)
    func sendAcknowledgements(
        _ type: PacketType, _ count: Int, _ session: SessionHandle, packetID: (Int) -> UInt16
    ) {
        let size = AckEncoding.plainSize
        let prefix = AckEncoding.plainPrefix(type)
        let destination = output.reserve(count &* size, session)
        for number in 0..<count {
            destination.storeBytes(of: prefix, toByteOffset: number &* size, as: UInt16.self)
            destination.storeBytes(
                of: packetID(number), toByteOffset: number &* size &+ 2, as: UInt16.self)
        }
        output.wrote(count &* size, session)
        metrics[.packetsOut] &+= UInt64(count)
    }

    @inline(__always)
    func sendPingResponse(_ session: SessionHandle) {
        let packet = (PacketType.pingresp.rawValue << 4, UInt8(0))
        output.reserve(2, session).storeBytes(of: packet, as: (UInt8, UInt8).self)
        output.wrote(2, session)
        metrics[.packetsOut] &+= 1
    }

    func writeConnack(
        _ session: SessionHandle, _ version: ProtocolVersion, _ reasonCode: ReasonCode,
        reason: String? = nil, serverReference: [UInt8]? = nil
    ) {
        var packet = ConnackPacket(sessionPresent: false, reasonCode: reasonCode)
        packet.properties.serverReference = serverReference
        packet.properties.reasonString = reason.map { Array($0.utf8) }
        let limit = Int(session.pointee.packetSizeMax)
        send(session) { packet.encode(version, limit: limit, into: &$0) }
    }
}
