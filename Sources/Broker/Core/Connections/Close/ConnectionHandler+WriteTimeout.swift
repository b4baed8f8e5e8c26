import Base
import Policy

/// Disconnects clients that have stopped reading, according to the `WriteTimeoutSeconds` setting.
extension ConnectionHandler {
    var hasConnections: Bool { services.sessions.count > 0 }

    /// Checks one slice of the connections. Call this about once a second.
    func checkWrites() {
        for cell in services.output.nextCellsToWatch(of: services.sessions.cellCount) {
            guard let session = services.sessions.session(at: cell), session.pointee.phase == .live
            else {
                continue
            }
            sampleReading(session)
            checkWrite(session)
        }
    }

    /// Records how far a client has read its large messages, by the kernel's count.
    func sampleReading(_ session: SessionHandle) {
        guard session.pointee.hasLargeOutput, session.pointee.keepAlive > 0,
            session.pointee.phase == .live
        else { return }
        services.output.settle(session)
        let unwritten = session.pointee.stored?.download.map { $0.size - $0.position } ?? 0
        let unread =
            unwritten + services.output.unsentCount(session)
            + services.port.kernelOutputCount(session.pointee.connection)
        let written = Int(truncatingIfNeeded: session.pointee.traffic.bytesOut)
        readProgress.record(session.ref, written: written, unread: unread, now: services.now)
        if unread == 0 { session.pointee.hasLargeOutput = false }
    }

    private func checkWrite(_ session: SessionHandle) {
        services.output.settle(session)
        let unsent = services.output.unsentCount(session)
        let seconds = services.tenants[session.pointee.tenant].pointee.settings.writeTimeoutSeconds
        guard unsent > 0, seconds > 0 else { return services.output.stopWatching(session) }
        // The kernel takes more only when half of its buffer is free, which hides slow progress.
        let unread = unsent + services.port.kernelOutputCount(session.pointee.connection)
        let stall = services.output.watch(session, unsent: unread, now: services.now)
        guard stall >= .seconds(seconds), services.now >= services.timeoutsDeferredUntil else {
            return
        }
        services.disconnect(
            session, .quotaExceeded, .disconnect(.writeTimeout(unsentBytes: unsent)))
    }
}
