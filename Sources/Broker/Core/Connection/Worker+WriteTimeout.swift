import Base
import Policy

/// Disconnects clients that have stopped reading: the setting `WriteTimeoutSeconds`.
extension Worker {
    package var hasConnections: Bool { sessions.count > 0 }

    /// Visits one slice of the connections. To be called about once a second.
    package func checkWrites() {
        for cell in writeWatch.nextSlice(of: liveGenerations.count)
        where liveGenerations[cell] != 0 {
            let session = sessions[pointer: Int32(cell)]
            if session.pointee.phase == .live { checkWrite(session, Int32(cell)) }
        }
    }

    func endWriteWatch(_ session: UnsafeMutablePointer<Session>) {
        guard session.pointee.flags.contains(.writeWatched) else { return }
        session.pointee.flags.remove(.writeWatched)
        writeWatch.remove(session.pointee.generation)
    }

    private func checkWrite(_ session: UnsafeMutablePointer<Session>, _ index: Int32) {
        settle(session)
        let unsent = outputCount(session)
        let seconds = tenants[session.pointee.tenant].pointee.settings.writeTimeoutSeconds
        guard unsent > 0, seconds > 0 else { return endWriteWatch(session) }
        session.pointee.flags.insert(.writeWatched)
        let stall = writeWatch.stall(
            of: session.pointee.generation, unsent: unsent,
            oldestDelivery: session.pointee.machine.outbound.base, now: now)
        guard stall >= .seconds(seconds), now >= silenceCountsFrom else { return }
        disconnect(session, index, .quotaExceeded, .disconnect(.writeTimeout(unsentBytes: unsent)))
    }
}
