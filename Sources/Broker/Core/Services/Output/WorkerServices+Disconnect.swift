import Base
import MQTT
import Policy

/// Tells a client why its connection ends, and has the connection closed.
extension WorkerServices {
    func closeConnection(
        _ session: SessionHandle, _ event: @autoclosure () -> Event,
        because cause: EventCause? = nil
    ) {
        callUp { $0.closeConnection(session, event(), because: cause) }
    }

    /// Disconnects a client from the broker's side. An MQTT 5.0 client is sent DISCONNECT with a
    /// reason before the connection closes. A 3.x connection is just closed. A client that has no
    /// CONNACK yet is sent a CONNACK with the reason.
    func disconnect(
        _ session: SessionHandle, _ reasonCode: ReasonCode, _ event: @autoclosure () -> Event,
        reason: String? = nil, serverReference: [UInt8]? = nil, because cause: EventCause? = nil
    ) {
        if session.pointee.phase != .live {
            refuseUnfinished(session, reasonCode, reason: reason)
        } else if session.pointee.windows.version == .v5 {
            var packet = DisconnectPacket(reasonCode: reasonCode)
            if session.pointee.flags.contains(.problemInformation) {
                packet.reasonString = reason.map { Array($0.utf8) }
            }
            packet.serverReference = serverReference
            let limit = Int(session.pointee.packetSizeMax)
            send(session) { packet.encode(.v5, limit: limit, into: &$0) }
        }
        closeConnection(session, event(), because: cause)
    }

    /// Sends the CONNACK for a CONNECT in progress that is aborted. Some DISCONNECT reason codes
    /// are not valid in CONNACK; those are sent as `serverUnavailable`.
    private func refuseUnfinished(
        _ session: SessionHandle, _ reasonCode: ReasonCode, reason: String?
    ) {
        guard session.pointee.phase != .awaitsConnect, session.pointee.phase != .closing else {
            return
        }
        let code = reasonCode.isAllowed(in: .connack) ? reasonCode : .serverUnavailable
        writeConnack(session, session.pointee.windows.version, code, reason: reason)
    }

    /// Rejects a CONNECT with a CONNACK that gives the reason, and closes the connection.
    func refuseConnect(
        _ session: SessionHandle, _ reasonCode: ReasonCode, _ event: Event, reason: String? = nil,
        because cause: EventCause? = nil
    ) {
        writeConnack(session, session.pointee.windows.version, reasonCode, reason: reason)
        closeConnection(session, event, because: cause ?? reason.map { EventCause($0) })
    }
}
