import Base
import Policy

extension Worker {
    /// Called when an established connection ends. Counts and reports everything that is lost with
    /// it.
    func recordSessionEnd(_ session: SessionHandle) {
        events.lastSeen.record(session.pointee.publisherHash, at: wallTime.milliseconds)
        services.dropAcknowledgements(session)
        guard !session.pointee.windows.isStored else { return }
        while !session.pointee.windows.queue.isEmpty {
            let queued = session.pointee.windows.dequeue()
            services.output.memory.recordDequeued(
                bytes: queued.record.count, session.pointee.tenant)
            let message = Message(
                record: queued.record.bytes, tenant: session.pointee.tenant, block: queued.record)
            if queued.flight == 0 {
                services.drop(.sessionClosed, message, session)
            } else {
                returnQueuedToGroup(queued.flight, session)
            }
            queued.releaseAll()
        }
        services.reportUnconfirmed(session)
        services.report(.mqttSessionStop, session) {
            .session(.sessionStop(sessionID: session.pointee.eventID, isStored: false))
        }
    }
}
