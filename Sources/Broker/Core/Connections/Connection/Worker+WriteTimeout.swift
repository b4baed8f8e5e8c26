import Base
import Policy

/// Disconnects clients that have stopped reading, according to the `WriteTimeoutSeconds` setting.
extension Worker {
    package var hasConnections: Bool { sessions.count > 0 }

    /// Checks one slice of the connections. Call this about once a second.
    package func checkWrites() {
        for cell in output.nextCellsToWatch(of: sessions.cellCount) {
            guard let session = sessions.session(at: cell), session.pointee.phase == .live else {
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
        output.settle(session)
        let unwritten = session.pointee.stored?.download.map { $0.size - $0.position } ?? 0
        let unread =
            unwritten + output.unsentCount(session)
            + port.kernelOutputCount(session.pointee.connection)
        let written = Int(truncatingIfNeeded: session.pointee.traffic.bytesOut)
        readProgress.record(session.ref, written: written, unread: unread, now: now)
        if unread == 0 { session.pointee.hasLargeOutput = false }
    }

    private func checkWrite(_ session: SessionHandle) {
        output.settle(session)
        let unsent = output.unsentCount(session)
        let seconds = tenants[session.pointee.tenant].pointee.settings.writeTimeoutSeconds
        guard unsent > 0, seconds > 0 else { return output.stopWatching(session) }
        // The kernel takes more only when half of its buffer is free, which hides slow progress.
        let unread = unsent + port.kernelOutputCount(session.pointee.connection)
        let stall = output.watch(session, unsent: unread, now: now)
        guard stall >= .seconds(seconds), now >= timeoutsDeferredUntil else { return }
        disconnect(session, .quotaExceeded, .disconnect(.writeTimeout(unsentBytes: unsent)))
    }
}
