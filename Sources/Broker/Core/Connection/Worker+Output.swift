import Base
import MQTT
import Policy

/// Everything that is written to a client.
extension Worker {

    /// The port is about to write to the connection by itself.
    package func settleOutput(_ index: Int32) { output.settle(sessions[pointer: index]) }

    /// Output of a connection fell to the low watermark.
    package func outputDrained(_ index: Int32) {
        let session = sessions[pointer: index]
        guard session.pointee.flags.contains(.outputFull) else { return }
        session.pointee.flags.remove(.outputFull)
        session.pointee.cold?.outputAllowance = 0
        guard session.pointee.phase == .live else { return }
        resumeInput(session, from: .outputBacklog)
        resumeOutput(session, index)
    }

    // MARK: Control packets

    /// Sends a control packet, written by `write` into the scratch writer.
    ///
    /// Returns false if nothing was written: the packet does not fit what the client takes.
    @discardableResult
    func send<Outcome>(
        _ session: UnsafeMutablePointer<Session>, _ write: (inout ByteWriter) -> Outcome
    ) -> Bool {
        guard output.writePacket(session, { _ = write(&$0) }) else { return false }
        metrics.packetsOut &+= 1
        return true
    }

    /// Sends a PUBACK, PUBREC, PUBREL or PUBCOMP without properties: the hot form.
    @inline(__always)
    func sendAcknowledgement(
        _ type: PacketType, _ session: UnsafeMutablePointer<Session>, packetID: UInt16,
        reasonCode: ReasonCode
    ) {
        let size = AckEncoding.write(
            type, session.pointee.windows.version, packetID: packetID, reasonCode: reasonCode,
            to: output.reserve(AckEncoding.shortSizeMax, session))
        output.wrote(size, session)
        metrics.packetsOut &+= 1
    }

    /// Several of them, all for success. `packetID` gives each as it stands in a packet.
    @inline(__always)
    func sendAcknowledgements(
        _ type: PacketType, _ count: Int, _ session: UnsafeMutablePointer<Session>,
        packetID: (Int) -> UInt16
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
        metrics.packetsOut &+= UInt64(count)
    }

    func writeConnack(
        _ session: UnsafeMutablePointer<Session>, _ version: ProtocolVersion,
        _ reasonCode: ReasonCode, reason: String? = nil, serverReference: [UInt8]? = nil
    ) {
        var packet = ConnackPacket(sessionPresent: false, reasonCode: reasonCode)
        packet.properties.serverReference = serverReference
        packet.properties.reasonString = reason.map { Array($0.utf8) }
        let limit = Int(session.pointee.packetSizeMax)
        send(session) { packet.encode(version, limit: limit, into: &$0) }
    }

}
