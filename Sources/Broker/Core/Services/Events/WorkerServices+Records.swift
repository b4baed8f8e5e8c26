import Base
import MQTT
import Policy

/// Builds event records: the client concerned, the cause, and the limit that applied.
extension WorkerServices {
    /// This worker's event and drop counts so far, by tenant.
    var eventTotals: EventTotals { events.totals(of: tenants) }

    /// Counts an event of a session, and builds its record if a sink wants it.
    @inline(__always)
    func report(
        _ kind: EventKind, _ session: SessionHandle,
        because cause: @autoclosure () -> EventCause? = nil, isRoutine: Bool = false,
        _ event: () -> Event
    ) {
        let tenant = session.pointee.tenant
        guard tenant.index >= 0 else { return }
        let debug = tenants.isDebugged(tenant)
        events.report(
            kind, tenant, debugMode: debug, client: session.pointee.publisherHash,
            isRoutine: isRoutine
        ) { record(session, because: cause(), event) }
    }

    func record(
        _ session: SessionHandle, because cause: EventCause? = nil, _ event: () -> Event
    ) -> EventRecord {
        let slot = session.pointee.tenant
        var tenant = Int(slot.index) < tenants.count ? tenants[slot].pointee.name.text : ""
        var subject = subject(of: session)
        // Before a client is admitted, only the unverified names from its CONNECT are known.
        if subject.clientID.isEmpty, let cold = session.pointee.cold {
            subject.clientID = String(
                decoding: cold.handshake.packet?.clientID ?? [], as: UTF8.self)
            subject.user = String(decoding: cold.handshake.packet?.username ?? [], as: UTF8.self)
            tenant = cold.peer?.tenant?.text ?? tenant
        }
        var record = EventRecord(
            milliseconds: wallTime.milliseconds, tenant: tenant, subject: subject, event: event())
        record.cause = cause
        return record
    }

    func subject(of session: SessionHandle) -> EventSubject {
        var subject = EventSubject(
            user: String(decoding: session.pointee.principal, as: UTF8.self),
            clientID: String(decoding: session.pointee.clientID, as: UTF8.self),
            peer: PeerName.text(session.pointee.peerAddress, session.pointee.peerPort))
        subject.listener = port.listenerName(session.pointee.listener)
        return subject
    }

    /// A record for a client that may be offline or connected elsewhere, or for a shared group.
    func record(
        _ tenant: TenantSlot, _ clientID: [UInt8], user: [UInt8] = [],
        because cause: EventCause? = nil, _ event: () -> Event
    ) -> EventRecord {
        if let reading = input.reading, !clientID.isEmpty {
            let session = sessions[reading]
            if session.pointee.tenant == tenant, session.pointee.clientID == clientID {
                return record(session, because: cause, event)
            }
        }
        let name = QueueRole.recordedName(of: clientID)
        var record = EventRecord(
            milliseconds: wallTime.milliseconds, tenant: tenants[tenant].pointee.name.text,
            subject: EventSubject(
                user: String(decoding: user, as: UTF8.self), clientID: name, peer: ""),
            event: event())
        record.cause =
            cause == .sinkHoldsPublishers ? cause : record.event.cause(inQueue: clientID) ?? cause
        return record
    }

    /// Returns this turn's events, each with its cause and the values of the options that the cause
    /// names.
    func takeEvents() -> [EventRecord] {
        events.takeRecords(limits, tenants) { port.accessInspector }
    }
}

extension ReasonCode {
    /// Number and name for the log, such as `0x97 quotaExceeded`.
    var logText: String { "0x\(String(rawValue, radix: 16, uppercase: true)) \(self)" }
}
